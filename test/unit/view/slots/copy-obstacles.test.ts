import { describe, expect, test } from 'vitest';
import { saidVerdict } from '../../../../src/domain/check.ts';
import type { ServerLook, ServerSettings } from '../../../../src/domain/server.ts';
import { missingSlots, unreadySlots } from '../../../../src/plan/lead/fitness.ts';
import type { View } from '../../../../src/view/view.ts';
import {
  aGateLook,
  aGateView,
  aRun,
  changesOf,
  dead,
  gateConfig,
  gateProblemsOf,
  steps,
  aStandbySlot,
} from '../../../support/gate.ts';
import { aConfig, withLook } from '../../../support/situations.ts';
import { aLogicalSlot, aPhysicalSlot, aStandbyLook } from '../../../support/turns.ts';

const codeOf = ({ verdicts }: View): string =>
  saidVerdict(verdicts.find(({ slot }) => slot === 'orders')!.verdict).code ?? 'ready';
const marked = aLogicalSlot({ failover: true });

describe('a standby list that slotkeeper does not keep', () => {
  const standby = (settings: Partial<ServerSettings>, over: Partial<ServerLook> = {}, config = aConfig()): View =>
    withLook('beta', { slots: [marked], settings: { ...aStandbyLook().settings, ...settings }, ...over }, { config });
  const listing = (...names: string[]) => ({ synchronizedStandbySlots: names });
  const extension = (standbySlotsMinConfirmed: number) => ({
    failoverSlotsExtension: { standbySlotNames: ['alpha', 'beta'], standbySlotsMinConfirmed },
  });

  test.each<[string, View]>([
    ["the standby's own slot", standby(listing('alpha', 'beta'))],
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

  test('is a problem on a primary once it has stalled consumers for a while', () => {
    const look = aGateLook({ slots: [marked, aStandbySlot('beta'), aStandbySlot('gamma')] }, listing('beta', 'gamma'));
    const sound = steps(aRun(aGateView({ config: aConfig() }), look), 12);
    expect(gateProblemsOf(sound)).toEqual([]);
    for (const gamma of [[], [aStandbySlot('gamma', dead)]]) {
      const brief = steps(sound, 5, { slots: [marked, aStandbySlot('beta'), ...gamma] });
      expect(gateProblemsOf(brief)).toEqual([]);
      const stalled = steps(brief, 7);
      expect(gateProblemsOf(stalled)).toMatchObject([{ code: 'gate_waits', severity: 'error' }]);
      expect(gateProblemsOf(stalled)[0]?.fix).toContain("SET synchronized_standby_slots = 'beta'");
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
