import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, after, done, kindsOf, later, statusKey } from '../../../support/situations.ts';
import { aKey, aLedger, aLogicalSlot, aMember, aStandbyLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
const older = { catalogXmin: 690 };

interface Start {
  readonly slot?: Partial<LogicalSlot>;
  readonly look?: Partial<ServerLook>;
  /** The catalog_xmin of this standby's physical slot on the primary, whose own slot has 700. */
  readonly link?: number;
  readonly restart?: 'allow' | 'never';
  readonly view?: Partial<View>;
}

/** A standby whose agent has just started, with a copy at the consumer's position. */
function started({ slot = {}, look = {}, link = 690, restart = 'allow', view }: Start): View {
  const physical = new Map([['beta', { restartLsn: 0x4000n, xmin: 700, catalogXmin: link, active: true }]]);
  const alpha = aMember('alpha');
  const extras = { ...alpha.extras!, serverVersionNum: look.versionNum ?? aStandbyLook().versionNum };
  const members = new Map(someKeys().members).set('alpha', aKey({ ...alpha, extras }, { session: 'session-alpha' }));
  const keys = someKeys({ status: statusKey({ physical }), members });
  const consul = { contact: { kind: 'good', atMs: nowMs }, keys } as const;
  const base = aView('beta', { config: aConfig({}, { restart }), consul, ...view });
  const seen = aStandbyLook({ slots: [aLogicalSlot(slot)], ...look });
  return after({ ...base, local: { ...base.local, look: seen }, memory: { ...base.memory, slots: new Map() } }, [
    { kind: 'look', startedAtMs: nowMs, look: seen },
  ]);
}

function advanced(view: View, catalogXmin: number): View {
  const restartLsn = view.local.look?.slots[0]?.restartLsn ?? null;
  return later(after(view, [done(advance, { position: 0x3000n, restartLsn, catalogXmin }, 0, view.nowMs)]), 1_000);
}

const asksForRestart = (view: View): boolean => problemsOf(view).some(({ code }) => code === 'restart_never');

describe('a copy that starts too early while its consumer is idle', () => {
  const limited = { ...aStandbyLook().settings, maxSlotWalKeepBytes: 0x3400n, walSegmentBytes: 0x400 };
  const unproven = { slot: { snapshotOnDisk: false }, view: { ledger: aLedger('beta', { slots: new Map() }) } };
  const starts: readonly (readonly [string, Start, number])[] = [
    ['catalog_rows_older', { slot: older }, 690],
    ['link_protects_less', { slot: older, link: 695 }, 690],
    ['snapshot_missing', unproven, 700],
    ['too_much_wal', { slot: { restartLsn: 0x1800n }, look: { settings: limited } }, 700],
  ];

  test.each(starts)('is advanced again to the same position, and then replaced: %s', (code, start, catalogXmin) => {
    expect(actionsOf(started(start), advance.kind)).toEqual([advance]);
    const once = advanced(started(start), catalogXmin);
    expect(once.verdicts).toMatchObject([{ verdict: { reason: { code } } }]);
    expect(actionsOf(once, advance.kind)).toEqual([advance]);
    const twice = advanced(once, catalogXmin);
    expect(kindsOf(twice)).not.toContain(advance.kind);
    expect(kindsOf(twice)).not.toContain('take_turn');
    expect(kindsOf(later(twice, 10_000))).toContain('take_turn');
    expect(asksForRestart(later(twice, 10_000))).toBe(false);
  });

  test.each(starts)('gets a command if restarts are not allowed: %s', (_, start, catalogXmin) => {
    const twice = advanced(advanced(started({ ...start, restart: 'never' }), catalogXmin), catalogXmin);
    expect(kindsOf(later(twice, 10_000))).not.toContain('take_turn');
    expect(asksForRestart(later(twice, 10_000))).toBe(true);
  });

  test.each(['allow', 'never'] as const)(
    'is reported if the agent cannot restart its server: restart %s',
    (restart) => {
      const look = { unrestartable: 'the program pg_ctl is not on the PATH' };
      const view = later(advanced(advanced(started({ slot: older, look, restart }), 690), 690), 10_000);
      expect(kindsOf(view)).not.toContain('take_turn');
      expect(asksForRestart(view)).toBe(false);
      expect(problemsOf(view).find(({ code }) => code === 'restart_impossible')?.what).toContain(look.unrestartable);
    },
  );

  test('stays ready when a poll from before the advance arrives late', () => {
    const look = aStandbyLook({ slots: [aLogicalSlot(older)] });
    const moved = advanced(started({ slot: older }), 700);
    const { verdicts } = after(moved, [{ kind: 'look', startedAtMs: nowMs + 1, look }]);
    expect(verdicts).toMatchObject([{ verdict: { kind: 'ready' } }]);
  });

  test("is not replaced if the primary's slot is older than the link, too", () => {
    const stuck = (restart: 'allow' | 'never'): View =>
      later(advanced(advanced(started({ link: 701, restart }), 700), 700), 10_000);
    expect(kindsOf(stuck('allow'))).not.toContain('take_turn');
    expect(actionsOf(stuck('allow'), 'set_feedback')).toMatchObject([{ mode: 'off' }]);
    expect(asksForRestart(stuck('never'))).toBe(true);
  });
});

test("feedback is renewed for a synchronized copy that is older than the link, although the primary's slot is not", () => {
  const stuck = (synced: boolean): View =>
    later(started({ slot: { ...older, synced }, look: { versionNum: 170_005 }, link: 695 }), 10_000);
  expect(actionsOf(stuck(true), 'set_feedback')).toMatchObject([{ mode: 'off' }]);
  expect(actionsOf(stuck(false), 'set_feedback')).toEqual([]);
});

test('a synchronized copy that has passed the published position is not stuck while Consul is down', () => {
  const view = started({
    slot: { confirmedFlushLsn: 0x3800n, synced: true },
    look: { versionNum: 170_005 },
    restart: 'never',
  });
  const consul = { ...view.consul, contact: { kind: 'broken', sinceMs: nowMs, why: 'no answer' } } as const;
  expect(asksForRestart(later({ ...view, consul }, 60_000))).toBe(false);
});

test('a missing copy before PostgreSQL 16 needs the permission to restart, unless Patroni makes it', () => {
  const view = started({ look: { slots: [], versionNum: 150_013 }, restart: 'never' });
  expect(textOf(problemsOf(view).find(({ code }) => code === 'restart_never')?.fix ?? null)).toBe(
    'run `slotkeeper edit-config --set failover_slots.restart=allow`. ' +
      'Risk: each standby restarts once for a slot that needs a file copy, as every slot does before PostgreSQL 16. Commits that need that standby wait meanwhile. Without postgresql.commands, a server that systemd started then runs outside its unit',
  );
  const beside = (copies: string[]): View => ({
    ...view,
    config: { ...view.config!, patroni: { dropsCopies: true, copies } },
  });
  expect([beside([]), beside(['orders'])].map(asksForRestart)).toEqual([true, false]);
  expect(textOf(problemsOf(beside([])).find(({ code }) => code === 'restart_never')?.fix ?? null)).toContain(
    'ignore_slots+=',
  );
});

describe('an unusable copy whose consumer is idle', () => {
  const synced = (slot: Partial<LogicalSlot>): Start => ({
    slot: { ...slot, synced: true },
    look: { versionNum: 170_005 },
  });

  test.each<readonly [string, Start]>([
    ['ahead', { slot: { confirmedFlushLsn: 0x3800n } }],
    ['without its WAL', { slot: { walOnDisk: false } }],
    ['synchronised and ahead', synced({ confirmedFlushLsn: 0x3800n })],
    ['synchronised and without its WAL', synced({ walOnDisk: false })],
  ])('is replaced, or gets a command: %s', (_, start) => {
    expect(kindsOf(later(started(start), 60_000))).toContain('take_turn');
    expect(asksForRestart(later(started({ ...start, restart: 'never' }), 60_000))).toBe(true);
  });
});
