import { describe, expect, test } from 'vitest';
import {
  awayBecause,
  columnOf,
  membersInTable,
  ownVerdictsIn,
  slotTableOf,
  verdictsOn,
} from '../../../src/cluster/slot-table.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import type { SlotVerdict, Verdict } from '../../../src/domain/slot.ts';
import { aConfig, declared, statusKey } from '../../support/situations.ts';
import { aKey, aMember, aStatus, because, sessionOf, someKeys } from '../../support/turns.ts';

function keysWith(members: Readonly<Record<string, Partial<Member>>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, more), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), ...over });
}

function having(...verdicts: readonly SlotVerdict[]): Pick<Member, 'slots'> {
  return { slots: new Map(verdicts.map((found) => [found.slot, found])) };
}

const orders: SlotVerdict = { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n };
const waits: Verdict = { kind: 'not_ready', reason: because('it waits') };
const waiting: SlotVerdict = { ...orders, verdict: waits };
const rowOf = (keys: ClusterKeys, name: string) => slotTableOf(keys).find(({ slot }) => slot === name);
const cellOf = (keys: ClusterKeys, slot: string, name: string) =>
  rowOf(keys, slot)?.cells.find(({ member }) => member === name);
const membersWith = (keys: ClusterKeys, slot: string) => rowOf(keys, slot)?.cells.map(({ member }) => member);
const ofPatroni = aKey(aStatus({ extras: null }));

test('a cluster at rest has the logical slot everywhere, and the physical slot on the leader', () => {
  const cell = { away: null, lagBytes: 0 };
  const published = { slot: 'beta', type: 'physical', verdict: { kind: 'ready' }, position: 0x4000n };
  expect(slotTableOf(someKeys())).toEqual([
    { slot: 'beta', type: 'physical', position: 0x4000n, cells: [{ ...cell, member: 'alpha', found: published }] },
    {
      slot: 'orders',
      type: 'logical',
      position: 0x3000n,
      cells: [
        { ...cell, member: 'alpha', found: orders },
        { ...cell, member: 'beta', found: orders },
      ],
    },
  ]);
});

describe('the members', () => {
  test('begin with the leader, and then are sorted by name', () => {
    const leader = aKey('gamma', { session: sessionOf('gamma') });
    const keys = keysWith({ delta: {}, gamma: {}, alpha: {}, omega: {} }, { leader });
    expect(membersInTable(keys)).toEqual(['gamma', 'alpha', 'delta', 'omega']);
  });

  test("include the agent's own, whose present verdicts replace those in its key", () => {
    expect(membersInTable(someKeys(), { member: 'gamma', verdicts: [] })).toEqual(['alpha', 'beta', 'gamma']);
    const row = slotTableOf(someKeys(), { member: 'beta', verdicts: [waiting] }).at(-1);
    expect(row?.cells.map(({ found }) => found)).toEqual([orders, waiting]);
  });

  test.for<[Parameters<typeof awayBecause>[0], string | null]>([
    [aKey(aMember('beta'), { session: 's' }), null],
    [aKey(aMember('beta', { state: 'starting' }), { session: 's' }), 'PostgreSQL: starting'],
    [aKey<Member>(null, { session: 's' }), 'its key cannot be read'],
    [aKey(aMember('beta')), 'its agent is gone'],
    [undefined, 'its agent is gone'],
  ])('report nothing without a running server and agent (%#)', ([key, why]) => {
    expect(awayBecause(key)).toBe(why);
  });
});

describe('a slot has a cell', () => {
  const withPhysical = statusKey({}, { slots: new Map([['standby_1', 0x4000n]]) });
  const extras = { ...aMember('beta').extras!, primarySlotName: 'standby_1' };

  test('on every member but the standby that streams through it, whatever its name', () => {
    const keys = keysWith({ alpha: {}, beta: { extras }, gamma: {} }, { status: withPhysical });
    expect(membersWith(keys, 'standby_1')).toEqual(['alpha', 'gamma']);
  });

  test('on a primary that streamed through it before its promotion', () => {
    expect(membersWith(keysWith({ alpha: { extras } }, { status: withPhysical }), 'standby_1')).toEqual(['alpha']);
  });

  test('on the member that it is named after only if it is logical', () => {
    expect(membersWith(keysWith({ alpha: {}, beta: { extras } }), 'beta')).toEqual(['alpha']);
    expect(membersWith(keysWith({ alpha: {}, orders: having() }), 'orders')).toEqual(['alpha', 'orders']);
  });

  test('only where it is reported, if the primary does not have it', () => {
    const keys = keysWith({ alpha: {}, beta: having({ ...waiting, slot: 'old' }), gamma: {} });
    expect(rowOf(keys, 'old')).toMatchObject({
      type: 'logical',
      position: null,
      cells: [{ member: 'beta', lagBytes: null }],
    });
  });

  test.for<[Verdict, readonly string[]]>([
    [waits, ['alpha', 'beta']],
    [{ kind: 'unprotected', reason: because('it is excluded') }, ['alpha']],
  ])('on the standbys while the primary prepares it, but not if it is unprotected (%#)', ([verdict, members]) => {
    const keys = keysWith({ alpha: having({ ...orders, slot: 'audit', verdict }), beta: {} });
    expect(membersWith(keys, 'audit')).toEqual(members);
  });
});

describe('a cell', () => {
  test.for<[bigint | null, number | null]>([
    [0x2000n, 0x1000],
    [0x4000n, 0],
    [null, null],
  ])('with a copy at %s has a lag of %s bytes', ([position, lagBytes]) => {
    const keys = keysWith({ alpha: {}, beta: having({ ...waiting, position }) });
    expect(cellOf(keys, 'orders', 'beta')?.lagBytes).toBe(lagBytes);
  });

  test('of a standby that reports nothing is unknown, although the leader publishes the slot', () => {
    const keys = keysWith({ alpha: {}, beta: having() });
    expect(cellOf(keys, 'orders', 'beta')).toMatchObject({ found: null, away: null });
  });

  test.for(['alpha', 'beta'])('of %s is unknown while its server is down', (name) => {
    const keys = keysWith({ alpha: {}, beta: {}, [name]: { state: 'stopped' } });
    expect(cellOf(keys, 'orders', name)).toMatchObject({ found: null, away: 'PostgreSQL: stopped' });
  });

  test('of the leader is unknown for a declared physical slot that it does not publish', () => {
    const config = aKey(aConfig({ slots: new Map([['backup', { type: 'physical' }]]) }));
    expect(cellOf(someKeys({ config }), 'backup', 'alpha')?.found).toBeNull();
  });

  test('of a second primary is never ready, but keeps any other verdict', () => {
    const onStray = (found: SlotVerdict) =>
      cellOf(keysWith({ alpha: {}, beta: { role: 'primary', ...having(found) } }), 'orders', 'beta');
    const away = "beta is also a primary and does not receive the leader's changes";
    expect(onStray(orders)).toMatchObject({ found: null, away });
    expect(onStray(waiting)).toMatchObject({ found: waiting, away: null });
  });

  test('of a primary is ready while there is no leader', () => {
    expect(cellOf(someKeys({ leader: null }), 'orders', 'alpha')?.found).toEqual(orders);
  });
});

describe('the positions', () => {
  test.for<[string, Partial<ClusterKeys>, bigint | null]>([
    ['count while there is no leader', { leader: null }, 0x3000n],
    ['do not count under a new leader', { status: statusKey({ term: 29 }) }, null],
    ['count if it is a Patroni, which records no term', { status: ofPatroni }, 0x3000n],
  ])('of the last leader %s', ([, over, position]) => {
    expect(rowOf(someKeys(over), 'orders')?.position).toBe(position);
  });

  test('of a Patroni are ready on it, with a type only if another key gives one', () => {
    const keys = keysWith({ alpha: { extras: null, ...having() }, beta: {} }, { status: ofPatroni });
    expect(rowOf(keys, 'beta')).toMatchObject({ type: null, cells: [{ found: { type: 'physical' } }] });
    expect(cellOf(keys, 'orders', 'alpha')?.found).toEqual(orders);
  });
});

describe('the last verdicts', () => {
  const lastSlots = having(orders).slots;

  test.for<[string, Partial<Member>, Partial<ClusterKeys>, readonly SlotVerdict[]]>([
    ['count while there is no leader', having(), { leader: null }, [orders]],
    ['do not count under a new leader', having(), {}, []],
    ['give way to present ones', having(waiting), { leader: null }, [waiting]],
    ['do not count while the server is down', { state: 'stopped' }, { leader: null }, []],
  ])('%s', ([, beta, over, verdicts]) => {
    expect(verdictsOn(keysWith({ alpha: {}, beta: { ...beta, lastSlots } }, over), 'beta')).toEqual(verdicts);
  });
});

describe('a logical slot that a member does not report', () => {
  const verdictOn = (name: string, slot: string, keys: ClusterKeys): Verdict | null =>
    columnOf(keys, name).verdictOn(slot, 'logical')?.verdict ?? null;
  const lost = new Map([['audit', { from: 0x10n, why: 'dropped', atWallMs: 0 }]]);
  const onPrimary = (verdict: Verdict) => keysWith({ alpha: having({ ...orders, slot: 'audit', verdict }), beta: {} });

  test.for<[string, ClusterKeys, Verdict | null]>([
    [
      'is lost if the primary has lost it',
      someKeys({ status: statusKey({ lost }) }),
      { kind: 'lost', reason: { code: 'changes_lost', why: 'dropped', from: 0x10n } },
    ],
    ['is not created if the primary lacks it', someKeys(), { kind: 'not_ready', reason: { code: 'not_created' } }],
    ["has the primary's reason for not being ready", onPrimary(waits), waits],
    ['is not ready only because it is ready on the primary', onPrimary({ kind: 'ready' }), null],
    ['is unknown without a leader', someKeys({ leader: null }), null],
    ['is unknown until the leader has published its slots', someKeys({ status: null }), null],
    ['is unknown while the server is down', keysWith({ alpha: {}, beta: { state: 'stopped' } }), null],
  ])('%s', ([, keys, verdict]) => {
    expect(verdictOn('beta', 'audit', keys)).toEqual(verdict);
  });

  test.for(['nofailover', 'nostream'] as const)('is explained by the tag %s, except on the leader', (tag) => {
    const tagged = { ...having(), tags: { ...noTags, [tag]: true } };
    const keys = keysWith({ alpha: tagged, beta: tagged });
    expect(verdictOn('beta', 'orders', keys)).toEqual({ kind: 'not_ready', reason: { code: 'tagged', tag } });
    expect(verdictOn('alpha', 'orders', keys)).toBeNull();
  });

  test("is added to an agent's own verdicts once it has read the keys", () => {
    const keys = someKeys({ config: aKey(aConfig({ slots: new Map([['audit', declared]]) })) });
    expect(ownVerdictsIn(null, 'beta', [waiting])).toEqual([waiting]);
    expect(ownVerdictsIn(keys, 'beta', [waiting])).toMatchObject([{ slot: 'audit', position: null }, waiting]);
  });
});
