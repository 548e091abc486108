import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { withFixAsText } from '../../../../src/domain/hints/hint.ts';
import type { OpenTransaction } from '../../../../src/domain/server.ts';
import { aConfig, declared, kindsOf, withLook } from '../../../support/situations.ts';
import { aLogicalSlot, aPhysicalSlot, nowMs } from '../../../support/turns.ts';

const wanted = { slots: [aLogicalSlot({ confirmedFlushLsn: null, active: true })] };
const config = aConfig({ slots: new Map([['orders', declared]]) });
const running = (sinceMs: number) => {
  const action = { kind: 'create_logical_slot', slot: 'orders', database: 'shop', plugin: 'pgoutput', failover: false };
  return new Map([['slot:orders' as const, { action: action as never, sinceMs }]]);
};
const problemWith = (oldestTransaction: OpenTransaction | null, sinceMs = nowMs - 60_000) =>
  plan(withLook('alpha', { ...wanted, oldestTransaction }, { config, running: running(sinceMs) }))
    .problems.map(withFixAsText)
    .find(({ code }) => code === 'slot_waits_for_transaction');
const ofProcess = { pid: 4711, xid: '815', database: 'shop', ageMs: 95_000 };

test('a slot that waits for a transaction names it, with its age and what ends it', () => {
  expect(problemWith(ofProcess)).toMatchObject({
    severity: 'warning',
    what: expect.stringMatching(/slot orders .* pid 4711 in database shop, has been open for 95 s/) as string,
    fix: expect.stringContaining(
      "pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = 4711 AND backend_xid::text = '815';",
    ) as string,
  });
  expect(problemWith({ gid: "it's", database: 'shop', ageMs: 95_000 })).toMatchObject({
    what: expect.stringContaining("prepared as 'it''s'") as string,
    fix: expect.stringContaining("ROLLBACK PREPARED 'it''s'") as string,
  });
});

test('nothing is told of a slot that is made in the usual time', () => {
  expect(problemWith(ofProcess, nowMs - 2_000)).toBeUndefined();
  expect(problemWith(null)).toBeUndefined();
});

test('a template that a standby is making goes before the slot, as long as an older transaction holds up both', () => {
  const makesSlot = (ageMs: number): boolean => {
    const oldestTransaction = { ...ofProcess, ageMs };
    const view = withLook('alpha', { versionNum: 170_012, slots: [aPhysicalSlot()], oldestTransaction }, { config });
    const uncreated = new Map([['orders', nowMs - 10_000]]);
    return kindsOf({ ...view, memory: { ...view.memory, lastStatus: null, uncreated } }).includes(
      'create_logical_slot',
    );
  };
  expect(makesSlot(60_000)).toBe(false);
  expect(makesSlot(5_000)).toBe(true);
});
