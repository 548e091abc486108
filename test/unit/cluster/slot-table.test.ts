import { expect, test } from 'vitest';
import { wantedCheck } from '../../../src/agent/plan/service-check.ts';
import { readinessOf } from '../../../src/commands/slots/ready.ts';
import { slotRows } from '../../../src/commands/slots/slot-rows.ts';
import { summarize } from '../../../src/commands/status/cluster-summary.ts';
import { listLines } from '../../../src/commands/status/list.ts';
import { checkStateOf } from '../../../src/domain/check.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { slotkeeperMetrics } from '../../../src/report/metrics/slotkeeper-metrics.ts';
import { seenOf } from '../../../src/report/page/seen.ts';
import { matrixOf } from '../../../src/report/page/slots.ts';
import { startRest } from '../../support/rest.ts';
import { aKey, aMember, aStatus, aTurn, because, nowMs, nowWallMs, sessionOf, someKeys } from '../../support/turns.ts';

const orders: SlotVerdict = { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n };
const waiting: SlotVerdict = { ...orders, verdict: { kind: 'not_ready', reason: because('it waits') } };
const physical: SlotVerdict = { ...orders, slot: 'backup', type: 'physical' };

function bySlot(...verdicts: readonly SlotVerdict[]): Member['slots'] {
  return new Map(verdicts.map((found) => [found.slot, found]));
}

function keysWith(members: Readonly<Record<string, Partial<Member>>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, more), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), ...over });
}

function verdictsIn(keys: ClusterKeys, member: string): readonly string[] {
  return slotRows(keys).flatMap((row) => (row.member === member ? [`${row.slot} ${row.verdict}`] : []));
}

test('without a leader, every report has the last verdict of a standby', async () => {
  const keys = keysWith({ beta: { slots: bySlot(), lastSlots: bySlot(orders) } }, { leader: null });
  const turn = aTurn('beta', { view: { consul: { contact: { kind: 'good', atMs: nowMs }, keys }, verdicts: [] } });
  const moment = { turn, turnAtMs: nowMs, nowMs, nowWallMs };
  const summary = summarize('demo', keys, []);
  expect(summary.outlook).toContain('slot orders is ready there');
  expect(summary.members).toMatchObject([{ logical_slots: { ready: 1 } }]);
  expect(verdictsIn(keys, 'beta')).toEqual(['orders ready']);
  expect(matrixOf(seenOf(moment, null))).toMatchObject([{ slot: 'orders', cells: [{ kind: 'ready' }] }]);
  expect(wantedCheck(turn.view, []).output).toContain('1 of 1 slots ready');
  const metric = slotkeeperMetrics.find(({ name }) => name === 'slotkeeper_slot_verdict');
  expect(metric?.samples({ ...turn, moment, outcomes: new Map(), certificates: [] })).toContainEqual({
    labels: { slot: 'orders', type: 'logical', verdict: 'ready' },
    value: 1,
  });
  const rest = await startRest();
  rest.server.show(turn);
  expect((await rest.get('/slots')).body['slots']).toMatchObject([{ members: [{ member: 'beta', verdict: 'ready' }] }]);
});

test("the hook for Patroni's pre_promote compares the last verdicts too", () => {
  const last = (found: SlotVerdict): Partial<Member> => ({ slots: bySlot(), lastSlots: bySlot(found) });
  const keys = keysWith({ beta: last(waiting), gamma: last(orders) }, { leader: null });
  expect(readinessOf(keys, 'beta')).toEqual({ missing: ['orders'], better: 'gamma' });
});

test('the last verdicts do not count under a new leader', () => {
  const keys = keysWith({ alpha: {}, beta: { slots: bySlot(), lastSlots: bySlot(orders) } });
  expect(verdictsIn(keys, 'beta')).toEqual(['orders unknown']);
});

test('a slot is not ready on a server that is down, nor on a second primary', () => {
  const keys = keysWith({ alpha: { state: 'stopped' }, beta: { role: 'primary', slots: bySlot(orders) } });
  expect(slotRows(keys).filter(({ slot }) => slot === 'orders')).toMatchObject([
    { verdict: 'unknown', reason: 'PostgreSQL: stopped' },
    { verdict: 'unknown', reason: expect.stringContaining('also a primary') as string },
  ]);
});

test('a standby has no row for the slot through which it streams, whatever its name', () => {
  const status = aStatus({ slots: new Map([...aStatus().slots, ['standby_1', 0x4000n]]) });
  const extras = { ...aMember('beta').extras!, primarySlotName: 'standby_1' };
  const keys = keysWith({ alpha: {}, beta: { extras } }, { status: aKey(status) });
  expect(verdictsIn(keys, 'alpha')).toContain('standby_1 primary');
  expect(verdictsIn(keys, 'beta')).toEqual(['orders ready']);
});

test('physical slots are counted apart', () => {
  expect(checkStateOf([physical, orders]).output).toBe('1 of 1 slots ready; 1 of 1 physical slots ready');
  const summary = summarize('demo', keysWith({ alpha: {}, beta: { slots: bySlot(physical, orders) } }), []);
  expect(summary.members[1]).toMatchObject({ slots: { ready: 2 }, logical_slots: { ready: 1 } });
  expect(listLines(summary, { columns: null, colour: false }).join('\n')).toMatch(/beta .*\| 1 ready \|/);
});
