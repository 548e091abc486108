import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import { textOf, withFixAsText } from '../../../../src/domain/hints/hint.ts';
import type { PhysicalSlot, Slot } from '../../../../src/domain/slot.ts';
import { writeTimestamp } from '../../../../src/domain/timestamp.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, withLook } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aMember, aPhysicalSlot, nowWallMs, sessionOf, someKeys } from '../../../support/turns.ts';

interface Scene {
  readonly on?: 'alpha' | 'beta';
  readonly config?: DynamicConfig;
  readonly gamma?: Partial<Member>;
  readonly gammaExtras?: Partial<MemberExtras>;
  readonly leaderSlot?: string;
  readonly promotedAgoMs?: number;
}

/** alpha was promoted at 0x4000. gamma streams from it through the slot standby_c. */
function viewWith(slot: Slot, scene: Scene = {}): View {
  const { on = 'beta', config = aConfig(), leaderSlot = null, promotedAgoMs = 60_000 } = scene;
  const member = (name: string, over: Partial<Member>, extras: Partial<MemberExtras>) =>
    aKey(aMember(name, { ...over, extras: { ...aMember(name).extras!, ...extras } }), { session: sessionOf(name) });
  const members = new Map(someKeys().members)
    .set('alpha', member('alpha', {}, { primarySlotName: leaderSlot }))
    .set(
      'gamma',
      member('gamma', { replayLsn: 0x4800n, ...scene.gamma }, { primarySlotName: 'standby_c', ...scene.gammaExtras }),
    );
  const timestamp = writeTimestamp(nowWallMs - promotedAgoMs);
  const history = aKey([{ timeline: 1, lsn: 0x4000n, reason: '', timestamp, newLeader: 'alpha' }]);
  const consul = { contact: { kind: 'good', atMs: 0 } as const, keys: someKeys({ members, history }) };
  return withLook(on, { slots: [aLogicalSlot(), slot] }, { config, consul });
}

const unused = (name: string, over: Partial<PhysicalSlot> = {}): PhysicalSlot =>
  aPhysicalSlot({ name, active: false, restartLsn: 0x3000n, xmin: null, catalogXmin: null, ...over });
const declaring = (name: string) => aConfig({ slots: new Map([[name, { type: 'physical' }]]) });
const targetsOf = (view: View) => actionsOf(view, 'advance_physical_slot').map(({ target }) => target);

describe('a hand-made slot on a standby', () => {
  test.each<[string, string, Scene, readonly bigint[]]>([
    ['follows the member that names it', 'standby_c', {}, [0x4800n]],
    ['follows the promoted member that named it', 'standby_a', { leaderSlot: 'standby_a' }, [0x4f00n]],
    [
      'does so also if it is declared',
      'standby_a',
      { leaderSlot: 'standby_a', config: declaring('standby_a') },
      [0x4f00n],
    ],
    ['follows this server if it is its own', 'beta', {}, [0x4f00n]],
    ['stays for a member that is down', 'standby_c', { gamma: { state: 'stopped' } }, []],
    ['stays for a member that streams from here', 'standby_c', { gammaExtras: { upstream: 'beta' } }, []],
    ['stays for a member whose upstream is unknown', 'standby_c', { gammaExtras: { upstream: null } }, []],
    ['stays if it is ignored', 'standby_c', { config: aConfig({ ignoreSlots: [{ type: 'physical' }] }) }, []],
    ['stays if no member names it', 'barman', {}, []],
  ])('%s', (_name, slot, scene, targets) => {
    expect(targetsOf(viewWith(unused(slot), scene))).toEqual(targets);
    const drops = actionsOf(viewWith(unused(slot, { xmin: 700 }), scene), 'drop_slot').filter(
      (drop) => drop.slot === slot,
    );
    const isDeclared = scene.config?.slots.has(slot) === true;
    expect(drops.map(({ andRecreate = false }) => andRecreate)).toEqual(targets.map(() => !isDeclared));
  });
});

test('a hand-made slot keeps its xmin without drop_extra_slots, and is reported', () => {
  const view = viewWith(unused('standby_c', { xmin: 700 }), { config: aConfig({}, { dropExtraSlots: false }) });
  expect(actionsOf(view, 'drop_slot')).toEqual([]);
  expect(plan(view).problems.map(({ code }) => code)).toContain('idle_slot_xmin');
});

describe('what the agent may not touch', () => {
  const logical = aLogicalSlot({ name: 'left', active: false });
  const cascaded: Scene = { on: 'alpha', gammaExtras: { upstream: 'beta' } };

  test.each<[string, Slot, Scene, boolean]>([
    ["another client's physical slot", unused('barman'), {}, true],
    ['the same right after the promotion', unused('barman'), { promotedAgoMs: 5_000 }, false],
    ['the same once it has moved', unused('barman', { restartLsn: 0x4001n }), {}, false],
    ['the same in use', unused('barman', { active: true }), {}, false],
    ['the same if it is declared', unused('barman'), { config: declaring('barman') }, false],
    ["a member's slot, which is advanced", unused('standby_c'), {}, false],
    ['an ignored logical slot', logical, { config: aConfig({ ignoreSlots: [{ name: 'left' }] }) }, true],
    ['a logical slot without drop_extra_slots', logical, { config: aConfig({}, { dropExtraSlots: false }) }, true],
    ['a logical slot that is dropped', logical, {}, false],
    ['on the primary, the slot of a member that streams elsewhere', unused('standby_c', { xmin: 700 }), cascaded, true],
    ['on the primary, its own slot', unused('alpha'), { on: 'alpha' }, true],
    ['on the primary, a slot for a standby that is to come', unused('delta'), { on: 'alpha' }, false],
  ])('%s', (_name, slot, scene, isReported) => {
    const view = viewWith(slot, scene);
    const ledger = { ...view.ledger!, clusterSlots: ['left', 'orders'] };
    const fixes = plan({ ...view, ledger }).problems.flatMap(({ code, fix }) =>
      code === 'slot_left_behind' ? textOf(fix) : [],
    );
    expect(fixes).toEqual(isReported ? [expect.stringContaining(`pg_drop_replication_slot('${slot.name}')`)] : []);
  });
});

test('an unused slot with the name through which the primary once streamed is reported, although it is declared', () => {
  const view = viewWith(unused('standby_a'), { on: 'alpha', config: declaring('standby_a'), leaderSlot: 'standby_a' });
  const look = { ...view.local.look!, settings: { ...view.local.look!.settings, primarySlotName: 'standby_a' } };
  expect(plan({ ...view, local: { ...view.local, look } }).problems.map(({ code }) => code)).toContain(
    'slot_left_behind',
  );
});

test("a forgotten member's slot that blocks VACUUM on the primary is reported, unlike that of a member that is down", () => {
  const reported = (name: string) => {
    const slot = unused(name, { restartLsn: 0x4800n, xmin: 700 });
    const view = viewWith(slot, { on: 'alpha', config: declaring(name), gamma: { state: 'stopped' } });
    return plan(view)
      .problems.filter(({ code }) => code === 'slot_left_behind')
      .map(withFixAsText);
  };
  expect(reported('standby_c')).toEqual([]);
  expect(reported('standby_d')).toMatchObject([
    {
      fix: expect.stringContaining(
        "remove its declaration and run `SELECT pg_drop_replication_slot('standby_d');` on the primary",
      ) as string,
    },
  ]);
});

test('beside Patroni, nobody is advised to drop a slot because no known member streams through it', () => {
  const slot = unused('standby_d', { restartLsn: 0x4800n, xmin: 700 });
  const view = viewWith(slot, { on: 'alpha', config: declaring(slot.name) });
  const isReported = (one: View): boolean => plan(one).problems.some(({ code }) => code === 'slot_left_behind');
  expect(isReported(view)).toBe(true);
  expect(isReported({ ...view, config: { ...view.config!, patroni: { dropsCopies: false, copies: [] } } })).toBe(false);
});
