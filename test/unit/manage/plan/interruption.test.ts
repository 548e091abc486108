import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { planMember } from '../../../../src/agent/plan/publish.ts';
import type { Member } from '../../../../src/domain/cluster.ts';
import { planConfiguration } from '../../../../src/manage/plan/configure.ts';
import { wantedServerPlan } from '../../../../src/manage/plan/server-plan.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aBid,
  aDisk,
  down,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
  withConfig,
  withLead,
} from '../../../support/lead.ts';
import { after, kindsOf, later } from '../../../support/situations.ts';
import { aKey, aMember, nowMs, sessionOf } from '../../../support/turns.ts';

const young = { interruption: { sinceMs: nowMs - 100, endedAtMs: null } };
const old = { interruption: { sinceMs: nowMs - 1_000, endedAtMs: null } };
const leaderIs = (over: Partial<Member>, index: number) =>
  ({
    kind: 'keys',
    keys: managedKeys({ index, members: new Map([...membersKey('beta'), ['alpha', memberKeyOf('alpha', over)]]) }),
  }) as const;
const crashAndReturn = [leaderIs({ state: 'stopped' }, 300), leaderIs({}, 301)];

describe("a standby whose leader's server is back", () => {
  const streamless = managed('beta', { look: { receiver: null } });

  test('reconnects at once, and only once', () => {
    expect(kindsOf(after(streamless, crashAndReturn.slice(0, 1)))).not.toContain('reconnect');
    const back = after(streamless, crashAndReturn);
    expect(kindsOf(back)).toContain('reconnect');
    const begun = after(back, [{ kind: 'started', action: { kind: 'reconnect' } }]);
    expect(kindsOf({ ...begun, running: new Map() })).not.toContain('reconnect');
  });

  test('is not reloaded if it streams, in a pause, or without an interruption', () => {
    const back = after(streamless, crashAndReturn);
    expect(kindsOf(after(managed('beta'), crashAndReturn))).not.toContain('reconnect');
    expect(kindsOf({ ...back, config: leadConfig({}, { pause: true }) })).not.toContain('reconnect');
    expect(kindsOf(streamless)).not.toContain('reconnect');
  });
});

describe('in the first second of an interruption', () => {
  test('a bid that needs one more look gets it at once', () => {
    const racing = (lookedAtMs: number): View =>
      managed('beta', {
        ...{ keys: vacantKeys(), look: { receiver: null }, local: { lookedAtMs } },
        lead: { ...young, vacant: { sinceMs: nowMs - 50 } },
      });
    expect(plan(racing(nowMs - 60)).lookAgain.afterMs).toBe(0);
    expect(plan(racing(nowMs - 40)).lookAgain.afterMs).toBe(200);
  });

  test('a member publishes its state and its bid, and other changes later', () => {
    const { extras } = aMember('beta');
    const writes = (lead: typeof young, over: Partial<Member>): number =>
      planMember(managed('beta', { lead }), aMember('beta', over)).length;
    const detail = { extras: { ...extras!, problems: ['recovery_paused'] } };
    expect(writes(young, { state: 'stopped' })).toBe(1);
    expect(writes(young, { extras: { ...extras!, bid: aBid() } })).toBe(1);
    expect([writes(young, detail), writes(old, detail)]).toEqual([0, 1]);
  });

  test('the elected standby is configured before its promotion only if the promotion needs it', () => {
    const keys = managedKeys({ leader: aKey('beta', { session: sessionOf('beta'), modifyIndex: term + 1 }) });
    const configured = { plan: withConfig(wantedServerPlan, managed('beta')) };
    const steps = (lead: typeof young, config = leadConfig({})): number => {
      const view = managed('beta', { keys, config, lead: { ...lead, configured } });
      return planConfiguration(view, wantedServerPlan(view, config)).length;
    };
    expect([steps(young), steps(old)]).toEqual([0, 1]);
    expect(steps(young, leadConfig({ synchronousMode: true, synchronousModeStrict: true }))).toBe(1);
  });

  test('a server that was handed over waits for its new upstream, and a crashed one does not', () => {
    const stopped = managed('alpha', {
      keys: vacantKeys({ members: membersKey('alpha', 'beta') }),
      local: down(aDisk()),
      lead: { vacant: {}, mayWriteSinceMs: null },
    });
    const handedOver = withLead(stopped, { unfinishedHandover: term });
    expect(kindsOf(stopped)).toContain('start_server');
    expect(kindsOf(handedOver)).not.toContain('start_server');
    expect(kindsOf(later(handedOver, 1_000))).toContain('start_server');
  });
});
