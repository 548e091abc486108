import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { Ledger } from '../../../../src/domain/local.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { emptyLedger } from '../../../../src/postgres/files/ledger.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, after, holdOf, reports, statusKey, type Undated } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalReport,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aView,
  someKeys,
  systemIdentifier,
} from '../../../support/turns.ts';

const own = aLogicalSlot({ name: 'warehouse', identity: 'warehouse#1' });
const orders = aLogicalSlot();

/** `beta` on PostgreSQL 16, where a consumer can make a slot on a standby. */
function standby(ledger: Partial<Ledger> = {}, followed: readonly string[] = ['orders']): View {
  const view = aView('beta', { config: aConfig({ slots: new Map() }), ledger: aLedger('beta', ledger) });
  return after(view, [{ kind: 'keys', keys: keysWith(followed) }, look([orders])]);
}

function keysWith(followed: readonly string[], timeline = 1) {
  const logical = reports(...followed.map((name) => [name, aLogicalReport()] as const));
  const slots = new Map(followed.map((name) => [name, 0x3000n]));
  return someKeys({ index: 200, status: statusKey({ logical, timeline }, { slots }) });
}

function look(slots: ServerLook['slots'], over: Partial<ServerLook> = {}): Undated {
  return { kind: 'look', startedAtMs: Infinity, look: aStandbyLook({ versionNum: 160_014, slots, ...over }) };
}

const dropped = (view: View): readonly string[] => actionsOf(view, 'drop_slot').map(({ slot }) => slot);
const nobody: Undated = { kind: 'keys', keys: keysWith([]) };

describe('what is dropped on a standby that nobody follows (S4)', () => {
  test('not a slot that a consumer made there for itself: it is told when nobody reads from it', () => {
    const view = after(standby(), [look([orders, own])]);
    expect(dropped(view)).toEqual([]);
    expect(view.verdicts.find(({ slot }) => slot === 'warehouse')?.verdict).toMatchObject({ kind: 'orphan' });
    const told = problemsOf(view).find(({ code }) => code === 'standby_slot_unused');
    expect(textOf(told?.fix ?? null)).toContain("pg_drop_replication_slot('warehouse')");
    const used = after(view, [look([orders, { ...own, active: true }])]);
    expect(problemsOf(used).map(({ code }) => code)).not.toContain('standby_slot_unused');
  });

  test('nor one that was there before the agent came', () => {
    const ledger = emptyLedger({ member: 'beta', systemIdentifier });
    const view = after(aView('beta', { config: aConfig({ slots: new Map() }), ledger }), [look([orders, own])]);
    expect(dropped(view)).toEqual([]);
  });

  test('what a former primary has came along, also a slot of whose making nothing was heard', () => {
    const ledger = aLedger('beta', { clusterSlots: [], slots: new Map() });
    const primary = after(aView('beta', { config: aConfig({ slots: new Map() }), ledger }), [
      { kind: 'look', startedAtMs: Infinity, look: aPrimaryLook({ versionNum: 160_014, slots: [] }) },
    ]);
    expect(after(primary, [look([own])]).ledger?.clusterSlots).toContain('warehouse');
  });

  test('a copy, also one whose maker died before it had written down that it is there', () => {
    const missing = after(standby(), [{ kind: 'keys', keys: keysWith(['orders', 'sales']) }]);
    const saved = missing.ledger!;
    const restarted = aView('beta', { config: missing.config, ledger: saved });
    const copy = aLogicalSlot({ name: 'sales', identity: 'sales#1' });
    expect(dropped(after(restarted, [look([orders, copy]), nobody]))).toEqual(['orders', 'sales']);
  });

  test('a copy of a slot that has replaced another in status', () => {
    const both = after(standby({}, ['orders', 'sales']), [look([orders, aLogicalSlot({ name: 'sales' })])]);
    const replaced = after(both, [{ kind: 'keys', keys: keysWith(['orders', 'stock']) }]);
    expect(replaced.ledger?.clusterSlots).toEqual(['orders', 'sales', 'stock']);
  });

  test('what a former primary brought along', () => {
    const primary = aView('beta', {
      config: aConfig({ slots: new Map() }, { synchronizeSlotNames: [] }),
      ledger: aLedger('beta', { slots: new Map(), clusterSlots: [] }),
    });
    const left = aLogicalSlot({ name: 'left', identity: 'left#1' });
    const led = after(primary, [
      { kind: 'look', startedAtMs: Infinity, look: aPrimaryLook({ versionNum: 160_014, slots: [left] }) },
    ]);
    expect(dropped(after(led, [nobody, look([left])]))).toEqual(['left']);
  });

  test('everything below 16, where nobody can make one on a standby', () => {
    expect(dropped(after(standby(), [nobody, look([own], { versionNum: 150_018 })]))).toEqual(['warehouse']);
  });
});

test('a consumer’s own slot is no copy of one that gets its name on the primary later', () => {
  const behind = { ...own, confirmedFlushLsn: 0x2800n };
  const view = after(standby(), [look([orders, behind]), { kind: 'keys', keys: keysWith(['orders', 'warehouse']) }]);
  expect(actionsOf(view, 'advance_logical_slot')).toEqual([]);
  expect(dropped(view)).toEqual([]);
  expect(holdOf(view, 'slot warehouse')).toContain('a consumer has created a slot of the same name');
  expect(view.verdicts.find(({ slot }) => slot === 'warehouse')?.verdict.kind).toBe('not_ready');
});

test('a consumer’s own slot stays its own over a promotion until the cluster follows it', () => {
  const led = after(standby(), [
    look([orders, own]),
    {
      kind: 'look',
      startedAtMs: Infinity,
      look: aPrimaryLook({ versionNum: 160_014, slots: [orders, own], timeline: 2 }),
    },
  ]);
  expect(led.ledger?.clusterSlots).toEqual(['orders']);
  const followed = after(led, [
    {
      kind: 'keys',
      keys: { ...keysWith(['orders', 'warehouse'], 2), leader: aKey('beta', { modifyIndex: 30, session: 's' }) },
    },
  ]);
  expect(followed.ledger?.clusterSlots).toEqual(['orders', 'warehouse']);
});
