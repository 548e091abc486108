import { isTakenByAnother } from '../../slots/plan/leader-key.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { planPrimaryAcquires } from './acquire.ts';
import { planFailsafeKey } from './failsafe.ts';
import { planFormerRun } from './former-run.ts';
import { planPromotion } from './promote.ts';
import { lacksQuorumOfVotes } from './quorum-votes.ts';
import { planRace } from './race.ts';
import { planRelease } from './release.ts';
import { planResume } from './resume.ts';
import { missingConfig } from './saved-config.ts';
import { leadershipOf, type LeadershipState } from './states.ts';
import { planSwitchover } from './switchover.ts';
import { planSync } from './sync-mode.ts';
import { planTermRecord, planTerms } from './terms.ts';
import { beingBootstrapped } from './unused-bootstrap.ts';
import { isInitializing, isMadeElsewhere } from './upstream.ts';
import { planWriteBack } from './write-back.ts';

/** What this member does with the leader key, by who leads. */
export const leadershipTable: Readonly<Record<LeadershipState, LeadershipStep>> = {
  unknown: { does: 'waits for Consul', plan: () => [hold('leader key', { code: 'consul_unanswered' })] },
  vacant: { does: 'takes the key when its turn has come', plan: planCandidacy },
  following: { does: 'leaves the key to its holder', plan: leaveToHolder },
  earlier_run: { does: 'waits for that session to end, or replaces it', plan: leaveToHolder },
  failsafe: { does: 'takes the key again as soon as it is free', plan: planAgain },
  leading: { does: "maintains the leader's keys, and promotes its server", plan: planLeading },
  handing_over: { does: 'publishes its last position, and releases the key', plan: planLeading },
  deposed: { does: 'releases the key once its server accepts no writes', plan: (view) => planRelease(view) },
};

interface LeadershipStep {
  readonly does: string;
  readonly plan: (view: View, session: string) => readonly Intent[];
}

/**
 * `ha: manage`: plans who leads, and what a leader publishes before and after its server accepts writes. `server.ts` plans
 * everything else about the server.
 */
export function planLead(view: View): readonly Intent[] {
  return [...planWriteBack(view), ...planLeaderKey(view)];
}

function planLeaderKey(view: View): readonly Intent[] {
  const leadership = leadershipOf(view);
  const session = sessionId(view.session);
  if (leadership === 'unknown') return leadershipTable.unknown.plan(view, '');
  if (session === null) return [hold('leader key', { code: 'no_session' })];
  const former = planFormerRun(view, session);
  return former.length > 0 || isTakenByAnother(view) ? former : leadershipTable[leadership].plan(view, session);
}

function leaveToHolder({ consul: { keys } }: View): readonly Intent[] {
  return [hold('leader key', { code: 'leader_key_held', member: keys?.leader?.value ?? null })];
}

function planAgain(view: View): readonly Intent[] {
  return view.consul.keys?.leader?.session == null ? planCandidacy(view) : leaveToHolder(view);
}

function planCandidacy(view: View): readonly Intent[] {
  if (isMadeElsewhere(view)) return [hold('leader key', beingBootstrapped)];
  const resume = planResume(view);
  if (resume.length > 0) return resume;
  return answeringServer(view.local)?.role === 'primary' ? planPrimaryAcquires(view) : planRace(view);
}

/** In the order in which the leader's keys must be written (C2). */
function planLeading(view: View, session: string): readonly Intent[] {
  const release = planRelease(view);
  if (release.length > 0) return release;
  const unelected = lacksQuorumOfVotes(view);
  if (unelected !== null) return [hold('promotion', unelected)];
  const config = configOf(view);
  return [
    ...planTerms(view),
    ...(config === null ? [] : planSync(view, config)),
    ...planFailsafeKey(view),
    ...(config === null ? [] : planPromotion(view, config)),
    ...planTermRecord(view),
    ...planInitialize(view, session),
    ...planSwitchover(view),
  ];
}

/** Publishes what the other members need from a new cluster: its configuration and its system identifier. */
function planInitialize(view: View, session: string): readonly Intent[] {
  const server = answeringServer(view.local);
  const text = missingConfig(view);
  // First the configuration: once the cluster is visible, operators may change it.
  if (text !== null) {
    const index = view.consul.keys?.config?.modifyIndex ?? 0;
    return [act({ kind: 'publish_config', session, text, index })];
  }
  if (server === null || !isInitializing(view)) return [];
  return [act({ kind: 'finish_initialize', session, systemIdentifier: server.systemIdentifier })];
}
