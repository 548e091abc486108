import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../../src/agent/plan/outlook-words.ts';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { assess } from '../../../../src/cluster/assessment.ts';
import { whyNot } from '../../../../src/cluster/candidates.ts';
import { readWith } from '../../../../src/consul/codec/reading.ts';
import { decodeStatus, encodeStatus } from '../../../../src/consul/codec/status.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { withFixAsText } from '../../../../src/domain/hints/hint.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import type { TableSync, TableSyncStage } from '../../../../src/domain/table-sync.ts';
import { templateName } from '../../../../src/domain/template.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, aStatusWith, kindsOf, later, statusKey, withLook } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aPrimaryLook,
  aView,
  nowWallMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const name = 'pg_16389_sync_16384_7300000000000000001';
const versionNum = 160_014;

function aSync(stage: TableSyncStage, over: Partial<TableSync> = {}): TableSync {
  const slot = { database: 'shop', plugin: 'pgoutput', failover: false, position: 0x3000n, catalogXmin: 700 };
  return { stage, sinceWallMs: nowWallMs, ...slot, ...over };
}

const listing = (sync: TableSync | null) => (sync === null ? {} : { tableSyncs: new Map([[name, sync]]) });
const aSlot = (over: Partial<LogicalSlot> = {}): LogicalSlot => aLogicalSlot({ name, identity: 'sync#1', ...over });

/** A member's View in which `status` lists `sync`, and its server has `slots` besides the usual ones. */
function situation(
  member: 'alpha' | 'beta',
  sync: TableSync | null,
  slots: readonly LogicalSlot[],
  {
    look = {},
    view = {},
    keys = {},
  }: { look?: Partial<ServerLook>; view?: Partial<View>; keys?: Partial<ClusterKeys> } = {},
): View {
  const usual = aView(member);
  return withLook(
    member,
    { slots: [...(member === 'alpha' ? [aPhysicalSlot()] : []), aLogicalSlot(), ...slots], ...look },
    {
      config: aConfig(),
      consul: { ...usual.consul, keys: someKeys({ status: statusKey(listing(sync)), ...keys }) },
      memory: { ...usual.memory, lastStatus: aStatusWith(listing(sync)) },
      ledger: aLedger(member, { clusterSlots: ['orders', name] }),
      ...view,
    },
  );
}

const stageIn = (view: View) => wantedStatus(view)?.extras?.tableSyncs?.get(name)?.stage;
const problemsIn = (view: View) => plan(view).problems.filter(({ subject }) => subject === name);
const dropsIn = (view: View) => actionsOf(view, 'drop_slot').map(({ slot }) => slot);
const waiting = { ...aPrimaryLook().replication[0]!, applicationName: name, state: 'startup', slotName: null };
const worker = { ...waiting, isCopying: true } as const;
const halfMinuteAgo = { sinceWallMs: nowWallMs - 30_000 };

describe('the primary', () => {
  test.for<[string, TableSync | null, Partial<LogicalSlot>, Partial<ServerLook>, TableSyncStage | undefined]>([
    ['a slot in creation', null, { confirmedFlushLsn: null }, {}, undefined],
    ['a table that is being copied', aSync('copying', halfMinuteAgo), {}, { replication: [worker] }, 'copying'],
    ['a table that waits for its catch-up', aSync('copying'), {}, { replication: [waiting] }, 'catching_up'],
    ['the same, beside a dead worker', aSync('copying'), {}, { replication: [worker, waiting] }, 'catching_up'],
    ['a catch-up after a long copy', aSync('copying', halfMinuteAgo), { active: true }, {}, 'catching_up'],
    ['a slot without a connection', null, {}, {}, 'catching_up'],
    ['a long catch-up', aSync('catching_up', halfMinuteAgo), { active: true }, {}, 'overdue'],
    ['an invalidated slot', aSync('copying'), { walStatus: 'lost' }, { replication: [worker] }, 'invalidated'],
    ['a lost slot that the subscription has made again', aSync('lost'), {}, { replication: [worker] }, 'copying'],
  ])('publishes the stage of %s', ([, before, slot, look, stage]) => {
    expect(stageIn(situation('alpha', before, [aSlot(slot)], { look }))).toBe(stage);
  });

  test('leaves no trace of a table that is done', () => {
    const view = situation('alpha', aSync('catching_up'), []);
    expect([stageIn(view), wantedSlotHistory(view)]).toEqual([undefined, null]);
  });

  test('leaves out the tables of subscriptions that operators have left out', () => {
    const config = aConfig({ slots: new Map(), ignoreSlots: [{ name: 'orders' }] });
    expect(stageIn(situation('alpha', null, [aSlot()], { view: { config } }))).toBeUndefined();
  });

  test('reports a slot that no subscription comes for, and keeps it', () => {
    const view = situation('alpha', aSync('overdue'), [aSlot()]);
    // A worker with an application_name of its own may still be copying the table.
    const fix = expect.stringContaining("srsubstate NOT IN ('s', 'r')") as string;
    expect(problemsIn(view).map(withFixAsText)).toMatchObject([{ code: 'slot_left_behind', fix }]);
    expect(dropsIn(view)).toEqual([]);
    expect(problemsIn(situation('alpha', aSync('catching_up'), [aSlot()]))).toEqual([]);
  });

  test('does not call a slot unused while its worker waits for the catch-up', () => {
    expect(problemsIn(situation('alpha', aSync('overdue'), [aSlot()], { look: { replication: [waiting] } }))).toEqual(
      [],
    );
  });

  test('status keeps the slots through Consul', () => {
    const status = aStatusWith(listing(aSync('overdue')));
    expect(readWith('status', (complain) => decodeStatus(encodeStatus(status), complain))).toMatchObject({
      value: status,
      problem: null,
    });
  });
});

describe('a new primary', () => {
  const promoted = (sync: TableSync, slots: readonly LogicalSlot[], ready: readonly string[] = []): View => {
    const view = situation('alpha', sync, slots, { look: { timeline: 2 } });
    const verdicts = ready.map(
      (slot) => ({ slot, type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n }) as const,
    );
    const before = { timeline: 1, verdicts, published: new Map(), reached: 0x5000n };
    const promotion = { timeline: 2, atWallMs: nowWallMs, before };
    return { ...view, memory: { ...view.memory, asStandby: before, promotion } };
  };
  const gapsIn = (view: View) =>
    wantedSlotHistory(view)?.flatMap(({ gaps }) => gaps.filter(({ slot }) => slot === name));

  test.for([
    ['catching_up', 'lost'],
    ['copying', 'interrupted'],
  ] as const)('records a missing slot that was %s as %s', ([before, after]) => {
    const view = promoted(aSync(before), []);
    expect(stageIn(view)).toBe(after);
    expect(gapsIn(view)).toMatchObject([{ from: 0x3000n, to: null }]);
  });

  test('records nothing for a ready copy, even if its table is done already', () => {
    expect(gapsIn(promoted(aSync('catching_up'), [aSlot()], [name]))).toEqual([]);
    expect(gapsIn(promoted(aSync('catching_up'), [], [name]))).toEqual([]);
  });

  test('records a copy that was not ready', () => {
    expect(gapsIn(promoted(aSync('catching_up'), [aSlot()]))?.[0]?.why).toContain('not been verified');
  });

  test('ends the report when an operator has accepted that very loss, and creates no slot', () => {
    const accepting = (from: bigint): View => {
      const recreate = new Map([[name, { from, database: 'shop', plugin: 'pgoutput' }]]);
      return situation('alpha', aSync('lost'), [], { keys: { slotRequests: aKey({ recreate }) } });
    };
    expect([stageIn(accepting(0x1000n)), stageIn(accepting(0x3000n))]).toEqual(['lost', undefined]);
    expect(kindsOf(accepting(0x3000n))).not.toContain('create_logical_slot');
  });
});

describe('a standby', () => {
  const template = (at: bigint) => aLogicalSlot({ name: templateName('shop'), confirmedFlushLsn: at });
  const modern = { look: { versionNum } };

  test('copies the slot from its template, which waits for that', () => {
    const view = situation('beta', aSync('copying'), [template(0x2000n)], modern);
    expect(actionsOf(view, 'copy_from_template')).toMatchObject([{ slot: name, target: 0x3000n }]);
    expect(actionsOf(view, 'advance_logical_slot')).toMatchObject([{ slot: templateName('shop'), target: 0x3000n }]);
  });

  test.for([
    ['on PostgreSQL 15', [], 150_018],
    ['if its template is too new', [template(0x4000n)], versionNum],
  ] as const)('is never restarted for it, and has no problem, %s', ([, slots, version]) => {
    const config = aConfig({}, { restart: 'allow' });
    const view = later(
      situation('beta', aSync('overdue'), slots, { look: { versionNum: version }, view: { config } }),
      11_000,
    );
    expect(kindsOf(view).filter((kind) => /copy|turn/.test(kind))).toEqual([]);
    expect(problemsIn(view)).toEqual([]);
  });

  test.for([
    ['during a pause', aConfig({ pause: true })],
    ['with drop_extra_slots off', aConfig({}, { dropExtraSlots: false })],
  ] as const)('makes no copy that it could not drop %s', ([, config]) => {
    const view = situation('beta', aSync('copying'), [template(0x2000n)], { ...modern, view: { config } });
    expect(kindsOf(view)).not.toContain('copy_from_template');
  });

  test('advances its copy to the confirmed position', () => {
    const view = situation('beta', aSync('catching_up', { position: 0x3800n }), [aSlot()], modern);
    expect(actionsOf(view, 'advance_logical_slot')).toMatchObject([{ slot: name, target: 0x3800n }]);
    expect(dropsIn(view)).toEqual([]);
  });

  test.for<[string, TableSync | null, Partial<LogicalSlot>, number]>([
    ['a copy whose table is done', null, {}, versionNum],
    ['what it had as the primary', aSync('lost'), {}, 150_018],
    ['an invalidated copy', aSync('copying'), { invalidation: 'rows_removed' }, versionNum],
  ])('drops %s', ([, sync, slot, version]) => {
    expect(dropsIn(situation('beta', sync, [aSlot(slot)], { look: { versionNum: version } }))).toEqual([name]);
  });

  test.for([
    ['drop_extra_slots', aConfig({}, { dropExtraSlots: false })],
    ['ignore_slots', aConfig({ ignoreSlots: [{ name }] })],
  ] as const)('reports a leftover that it keeps because of %s', ([setting, config]) => {
    const view = situation('beta', null, [aSlot()], { view: { config } });
    expect(dropsIn(view)).toEqual([]);
    expect(problemsIn(view).map(({ what }) => what)).toEqual([expect.stringContaining(setting)]);
  });

  test('keeps the slot of a subscription that reads from it, and reports it once that has gone', () => {
    const own = (replication: ServerLook['replication']): View =>
      situation('beta', null, [aSlot()], { look: { versionNum, replication }, view: { ledger: aLedger('beta') } });
    expect([dropsIn(own([worker])), dropsIn(own([]))]).toEqual([[], []]);
    expect(problemsIn(own([worker]))).toEqual([]);
    expect(problemsIn(own([]))).toMatchObject([{ code: 'standby_slot_unused' }]);
  });
});

describe('the assessment', () => {
  const keysWith = (stage: TableSyncStage, readyTableSyncs: readonly string[] = []): ClusterKeys => {
    const beta = aMember('beta', { extras: { ...aMember('beta').extras!, readyTableSyncs } });
    const members = new Map([...someKeys().members, ['beta', aKey(beta, { session: sessionOf('beta') })]]);
    return someKeys({ status: statusKey(listing(aSync(stage))), members });
  };

  test.for([
    ['copying', [], 'ok', 'would start that copy again', true],
    ['catching_up', [], 'ok', `${name} would be lost`, false],
    ['overdue', [], 'warning', `${name} would be lost`, false],
    ['overdue', [name], 'ok', 'both slots survive', true],
    ['interrupted', [], 'warning', 'slot orders survives', true],
    ['lost', [], 'critical', 'slot orders survives', true],
  ] as const)('of a slot that is %s, with the copies %j, is %s', ([stage, ready, health, sentence, maySwitch]) => {
    const keys = keysWith(stage, ready);
    expect(assess(keys).health).toBe(health);
    expect(sayOutlook(assess(keys).outlook)).toContain(sentence);
    const refusal = whyNot(keys, 'beta', { kind: 'switchover', config: aConfig() });
    expect(refusal).toEqual(maySwitch ? null : { code: 'candidate_slots_unready', member: 'beta', slots: [name] });
    expect(whyNot(keys, 'beta', { kind: 'election' })).toBeNull();
  });
});
