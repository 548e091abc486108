import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../../src/agent/plan/outlook-words.ts';
import { assess } from '../../../../src/cluster/assessment.ts';
import { saidVerdict } from '../../../../src/domain/check.ts';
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
import { aConfig, after, kindsOf, withLook } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aMember, aPhysicalSlot, aStandbyLook } from '../../../support/turns.ts';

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
  const standby = (settings: Partial<ServerSettings>, over: Partial<ServerLook> = {}, config = aConfig()): View =>
    withLook('beta', { slots: [marked], settings: { ...aStandbyLook().settings, ...settings }, ...over }, { config });
  const listing = (...names: string[]) => ({ synchronizedStandbySlots: names });
  const extension = (standbySlotsMinConfirmed: number) => ({
    failoverSlotsExtension: { standbySlotNames: ['alpha', 'beta'], standbySlotsMinConfirmed },
  });

  test.each<[string, View]>([
    ["the standby's own slot", standby(listing('alpha', 'beta'))],
    [
      'its own slot, which exists here too',
      standby(listing('beta'), { slots: [marked, aPhysicalSlot({ name: 'beta' })] }),
    ],
    ['an unknown slot', standby(listing('nobody'))],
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
    ['the slot of another member', standby(listing('alpha'))],
    ['a slot that exists here', standby(listing('mine'), { slots: [marked, aPhysicalSlot({ name: 'mine' })] })],
    ['no effect on a slot without failover', standby(listing('beta'), { slots: [aLogicalSlot()] })],
    ['enough others for the extension', standby(extension(1))],
    ['to give way to a configured gate', standby(listing('beta'), {}, gateConfig())],
  ])('is sound if it has %s', (_, view) => {
    expect(codeOf(view)).toBe('ready');
  });

  test('counts in an election, but not for promotion_guard: require', () => {
    const view = standby(listing('beta'));
    expect([unreadySlots(view), missingSlots(view).size]).toEqual([1, 0]);
  });

  test('is not called a loss of changes', () => {
    const { consul, verdicts } = standby(listing('beta'));
    const beta = aKey(aMember('beta', { slots: new Map(verdicts.map((found) => [found.slot, found])) }), {
      session: 's',
    });
    const keys = { ...consul.keys!, members: new Map(consul.keys!.members).set('beta', beta) };
    const { outlook, concerns } = assess(keys);
    const said = [sayOutlook(outlook), ...concerns.map(({ found }) => found)].join('\n');
    expect(said.match(/would deliver nothing/g)).toHaveLength(2);
    expect(said).not.toContain('miss changes');
  });

  test('follows the setting while nobody leads', () => {
    const seen = (...names: string[]) => ({
      slots: [marked],
      settings: { ...aStandbyLook().settings, ...listing(...names) },
    });
    expect(rememberedAfter(standby(listing()), seen('beta'), seen('beta', 'alpha'), seen('alpha'))).toEqual([
      'gate_blocks',
      'gate_blocks',
      'ready',
    ]);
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
