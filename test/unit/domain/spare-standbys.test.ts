import { expect, test } from 'vitest';
import { unconfirmedSpares } from '../../../src/domain/spare-standbys.ts';

const live = (name: string, syncState: string, priority = 1) => ({
  applicationName: name,
  slotName: name,
  syncState,
  priority,
  hasConfirmed: true,
});
const mute = (name: string, syncState: string, priority = 1) => ({
  ...live(name, syncState, priority),
  hasConfirmed: false,
});

test.for([
  ['another voter confirms', null, 'ANY 1 (b, c, d)', [live('b', 'quorum'), mute('c', 'quorum'), live('d', 'quorum')]],
  ['the other voter is mute', ['c'], 'ANY 1 (b, c)', [live('b', 'quorum'), mute('c', 'quorum')]],
  ['too few confirm', ['d'], 'ANY 2 (b, c, d)', [live('b', 'quorum'), live('c', 'quorum'), mute('d', 'quorum')]],
  ['the other is not listed', [], 'b', [live('b', 'sync'), live('c', 'async', 0)]],
  ['it is not listed itself', null, 'c', [mute('b', 'async', 0), mute('c', 'sync')]],
  ['its own stream is broken', [], 'b', [live('c', 'async', 0)]],
  ['the next confirms', null, 'b, c, d', [live('b', 'sync'), live('c', 'potential', 2), mute('d', 'potential', 3)]],
  ['the next is mute', ['c'], 'b, c, d', [live('b', 'sync'), mute('c', 'potential', 2), live('d', 'potential', 3)]],
  ['a backup may be next', ['backup'], '*', [live('b', 'sync'), live('c', 'potential'), mute('backup', 'potential')]],
  ['it is only potential', null, '*', [live('b', 'potential'), live('c', 'sync'), mute('consumer', 'potential')]],
  ['it is behind a mute one', ['c'], 'c, b', [live('b', 'potential', 2), mute('c', 'sync')]],
] as const)('%s: without the standby b, commits might wait for %j', ([, expected, setting, streams]) => {
  expect(unconfirmedSpares({ kind: 'listed', ownSlot: 'b' }, setting, streams)).toEqual(expected);
});

test('in strict mode, a member that the leader would list must confirm', () => {
  const spares = { kind: 'members', names: ['c'] } as const;
  const others = [live('b', 'sync'), live('stranger', 'async', 0)];
  expect(unconfirmedSpares(spares, 'b', [...others, mute('c', 'async', 0)])).toEqual(['c']);
  expect(unconfirmedSpares(spares, 'b', [...others, live('c', 'async', 0)])).toBeNull();
});
