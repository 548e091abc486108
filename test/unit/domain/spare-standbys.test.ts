import { expect, test } from 'vitest';
import { haveConfirmed } from '../../../src/domain/spare-standbys.ts';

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
  ['another voter confirms', true, 'ANY 1 (b, c, d)', [live('b', 'quorum'), mute('c', 'quorum'), live('d', 'quorum')]],
  ['the other voter is mute', false, 'ANY 1 (b, c)', [live('b', 'quorum'), mute('c', 'quorum')]],
  ['too few confirm', false, 'ANY 2 (b, c, d)', [live('b', 'quorum'), live('c', 'quorum'), mute('d', 'quorum')]],
  ['the other is not listed', false, 'b', [live('b', 'sync'), live('c', 'async', 0)]],
  ['it is not listed itself', true, 'c', [mute('b', 'async', 0), mute('c', 'sync')]],
  ['its own stream is broken', false, 'b', [live('c', 'async', 0)]],
  ['the next confirms', true, 'b, c, d', [live('b', 'sync'), live('c', 'potential', 2), mute('d', 'potential', 3)]],
  ['the next is mute', false, 'b, c, d', [live('b', 'sync'), mute('c', 'potential', 2), live('d', 'potential', 3)]],
  ['a backup may be next', false, '*', [live('b', 'sync'), live('c', 'potential'), mute('backup', 'potential')]],
] as const)('%s: commits can do without the standby b: %s', ([, expected, setting, streams]) => {
  expect(haveConfirmed({ kind: 'listed', ownSlot: 'b' }, setting, streams)).toBe(expected);
});

test('in strict mode, a member that the leader would list must confirm', () => {
  const spares = { kind: 'members', names: ['c'] } as const;
  const others = [live('b', 'sync'), live('stranger', 'async', 0)];
  expect(haveConfirmed(spares, 'b', [...others, mute('c', 'async', 0)])).toBe(false);
  expect(haveConfirmed(spares, 'b', [...others, live('c', 'async', 0)])).toBe(true);
});
