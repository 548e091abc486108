import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../../src/agent/plan/outlook-words.ts';
import { assess } from '../../../../src/cluster/assessment.ts';
import { whyNot } from '../../../../src/cluster/candidates.ts';
import { saidVerdict } from '../../../../src/domain/check.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { ServerLook, ServerSettings } from '../../../../src/domain/server.ts';
import { missingSlots, unreadySlots } from '../../../../src/manage/plan/fitness.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aGateLook,
  aGateView,
  aRun,
  aStandbySlot,
  changesOf,
  dead,
  gateConfig,
  gateProblemsOf,
  steps,
} from '../../../support/gate.ts';
import { aConfig, after, kindsOf, statusKey, withLook } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aMember, aPhysicalSlot, aStandbyLook, aStatus, someKeys } from '../../../support/turns.ts';

const codeOf = ({ verdicts }: View): string =>
  saidVerdict(verdicts.find(({ slot }) => slot === 'orders')!.verdict).code ?? 'ready';
const marked = aLogicalSlot({ failover: true });

/** The verdict that an election and the history would use after each of these polls, while nobody leads. */
function rememberedAfter(view: View, ...looks: readonly Partial<ServerLook>[]): readonly string[] {
  let last = after(view, [{ kind: 'tick' }, { kind: 'keys', keys: { ...view.consul.keys!, leader: null } }]);
  return looks.map((over) => {
    last = after(last, [{ kind: 'look', startedAtMs: last.nowMs, look: aStandbyLook(over) }]);
    return codeOf({ ...last, verdicts: last.memory.asStandby!.verdicts });
  });
}

describe('a standby list that slotkeeper does not keep', () => {
  const { extras } = aMember('gamma');
  const inUse = (active: boolean) => ({ restartLsn: 1n, xmin: null, catalogXmin: null, active });
  const physical = new Map([...aStatus().extras!.physical, ['archiver', inUse(true)], ['abandoned', inUse(false)]]);
  const others = {
    gamma: {},
    cascaded: { extras: { ...extras!, upstream: 'gamma', primarySlotName: 'cascaded' } },
    renamed: { extras: { ...extras!, primarySlotName: 'other_name' } },
    stopped: { state: 'stopped' },
  } as const;
  const members = new Map(someKeys().members);
  for (const [name, over] of Object.entries(others)) members.set(name, aKey(aMember(name, over), { session: name }));
  const consul = { ...withLook('beta', {}).consul, keys: someKeys({ members, status: statusKey({ physical }) }) };
  const standby = (settings: Partial<ServerSettings>, over: Partial<ServerLook> = {}, config = aConfig()): View =>
    withLook(
      'beta',
      { slots: [marked], settings: { ...aStandbyLook().settings, ...settings }, ...over },
      { config, consul },
    );
  const having = (name: string, active: boolean) => ({ slots: [marked, aPhysicalSlot({ name, active })] });
  const keysWith = ({ verdicts }: View): ClusterKeys => {
    const beta = aMember('beta', { slots: new Map(verdicts.map((found) => [found.slot, found])) });
    return someKeys({ members: new Map(someKeys().members).set('beta', aKey(beta, { session: 's' })) });
  };
  const listing = (...names: string[]) => ({ synchronizedStandbySlots: names });
  const extension = (standbySlotsMinConfirmed: number, name = 'beta') => ({
    failoverSlotsExtension: { standbySlotNames: [name, 'gamma'], standbySlotsMinConfirmed },
  });

  test.each<[string, View]>([
    ["the standby's own slot", standby(listing('alpha', 'beta'))],
    [
      'its own slot, which exists here too',
      standby(listing('beta'), { slots: [marked, aPhysicalSlot({ name: 'beta' })] }),
    ],
    ['an unknown slot', standby(listing('nobody'))],
    ['the slot of a cascaded standby', standby(listing('cascaded'))],
    ['the name of a standby that streams through another slot', standby(listing('renamed'))],
    ['the slot of a stopped standby', standby(listing('stopped'))],
    ["an archiver's slot, which is missing here", standby(listing('archiver'))],
    ['a slot that exists here, and that nobody uses', standby(listing('abandoned'), having('abandoned', false))],
    [
      'an invalidated slot',
      standby(listing('old'), { slots: [marked, aPhysicalSlot({ name: 'old', walStatus: 'lost' })] }),
    ],
    ['too few others for the extension', standby(extension(-1), { slots: [aLogicalSlot()] })],
  ])('overrides ready if it has %s, and is not changed', (_, view) => {
    expect(codeOf(view)).toBe('gate_blocks');
    expect(changesOf(view)).toEqual([]);
  });

  test.each<[string, View]>([
    ['the slot of another standby', standby(listing('gamma'))],
    ['a slot that is in use here', standby(listing('mine'), having('mine', true))],
    ["an archiver's slot, which exists here", standby(listing('archiver'), having('archiver', false))],
    ['no effect on a slot without failover', standby(listing('beta'), { slots: [aLogicalSlot()] })],
    ['enough others for the extension', standby(extension(1))],
    ['to give way to a configured gate', standby(listing('beta'), {}, gateConfig())],
  ])('is sound if it has %s', (_, view) => {
    expect(codeOf(view)).toBe('ready');
  });

  test.each<[string, View]>([
    ['alone', standby(listing('alpha'))],
    ['beside that of a standby', standby(listing('alpha', 'gamma'))],
    ['although it exists here', standby(listing('alpha'), having('alpha', false))],
    ['for the extension', standby(extension(2, 'alpha'), { slots: [aLogicalSlot()] })],
  ])("is reported if it names the primary's slot %s", (_, view) => {
    expect(codeOf(view)).toBe('gate_awaits_primary');
    expect([unreadySlots(view), missingSlots(view).size]).toEqual([1, 0]);
    const { health, outlook } = assess(keysWith(view));
    expect(health).toBe('warning');
    expect(sayOutlook(outlook)).toMatch(/_slot(s|_names) on this standby lists alpha.*Hint: remove the name/);
  });

  test("delays a switchover, unless only the primary's slot is in the way", () => {
    const handover = { kind: 'switchover', config: aConfig() } as const;
    const refusal = (...names: string[]) => whyNot(keysWith(standby(listing(...names))), 'beta', handover)?.code;
    expect([refusal('alpha'), refusal('alpha', 'beta')]).toEqual([undefined, 'candidate_slots_unready']);
  });

  test('counts in an election, but not for promotion_guard: require', () => {
    const view = standby(listing('beta'));
    expect([unreadySlots(view), missingSlots(view).size]).toEqual([1, 0]);
  });

  test('is not called a loss of changes', () => {
    const { outlook, concerns } = assess(keysWith(standby(listing('beta'))));
    const said = [sayOutlook(outlook), ...concerns.map(({ found }) => found)].join('\n');
    expect(said.match(/would deliver nothing/g)).toHaveLength(2);
    expect(said).not.toContain('miss changes');
  });

  test('follows the setting while nobody leads', () => {
    const seen = (...names: string[]) => ({
      slots: [marked],
      settings: { ...aStandbyLook().settings, ...listing(...names) },
    });
    expect(
      rememberedAfter(standby(listing()), seen('beta'), seen('beta', 'alpha'), seen('alpha'), seen('gamma')),
    ).toEqual(['gate_blocks', 'gate_blocks', 'gate_awaits_primary', 'ready']);
  });

  test('is a problem on a primary once it has stalled consumers for a while', () => {
    const look = aGateLook({ slots: [marked, aStandbySlot('beta'), aStandbySlot('gamma')] }, listing('beta', 'gamma'));
    const sound = steps(aRun(aGateView({ config: aConfig() }), look), 12);
    expect(gateProblemsOf(sound)).toEqual([]);
    for (const gamma of [[], [aStandbySlot('gamma', dead)]]) {
      const brief = steps(sound, 5, { slots: [marked, aStandbySlot('beta'), ...gamma] });
      expect(gateProblemsOf(brief)).toEqual([]);
      const stalled = steps(brief, 7);
      expect(gateProblemsOf(stalled)).toMatchObject([{ code: 'gate_waits', severity: 'error' }]);
      expect(textOf(gateProblemsOf(stalled)[0]?.fix ?? null)).toContain("SET synchronized_standby_slots = 'beta'");
      expect(gateProblemsOf(steps(stalled, 1, { slots: look.slots }))).toEqual([]);
      expect(gateProblemsOf(steps(stalled, 1, { slots: [aLogicalSlot()] }))).toEqual([]);
    }
  });
});

test('a file that the server cannot read overrides ready for the copies that need it', () => {
  const copy = aLogicalSlot();
  const upTo = (neededUpTo: bigint): View =>
    withLook('beta', { slots: [copy], unreadableFile: { path: 'x', neededUpTo } });
  expect([codeOf(upTo(copy.restartLsn!)), codeOf(upTo(copy.restartLsn! - 1n))]).toEqual(['file_unreadable', 'ready']);
});

describe('a file without a permission', () => {
  const denied = { unreadableFile: { path: 'x', neededUpTo: 2n ** 63n } };

  test('counts while nobody leads, until it has been given back', () => {
    const slots = [aLogicalSlot()];
    const polls = [{ slots }, { slots, ...denied }, { slots }];
    expect(rememberedAfter(withLook('beta', { slots }), ...polls)).toEqual(['ready', 'file_unreadable', 'ready']);
    expect(rememberedAfter(withLook('beta', { slots, ...denied }), { slots }, { slots: [] })).toEqual([
      'ready',
      'not_here',
    ]);
  });

  test('keeps the agent from an advance, which could crash the server', () => {
    const slots = [aLogicalSlot({ confirmedFlushLsn: 0x2800n })];
    expect(kindsOf(withLook('beta', { slots }))).toContain('advance_logical_slot');
    expect(kindsOf(withLook('beta', { slots, ...denied }))).not.toContain('advance_logical_slot');
  });
});
