import { syncLeaderIn } from '../../cluster/sync.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { Term } from '../../domain/lead.ts';
import type { Reason } from '../../domain/reason.ts';
import { standbyMinimumLabels } from '../../domain/standby-minimums.ts';
import { lastAdvances } from '../../slots/view/final-positions.ts';
import { succeedsUnknownLeader } from '../../slots/view/lost-status.ts';
import { beyondAtPromotion, extensionAtPromotion } from '../../slots/view/positions.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { freshLook, sessionId } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { boundBecause } from '../view/failsafe.ts';
import { replayReport } from '../view/replay.ts';
import { hasLeaseLeft, mayWrite } from '../view/write-guard.ts';
import { behindOffer } from './fitness.ts';
import { newestTimeline } from './leader-timelines.ts';
import { canResume } from './resume.ts';
import { wantedServerPlan } from './server-plan.ts';
import { isSyncReady } from './sync-mode.ts';
import { isListed } from './terms.ts';

/** Promotes the standby of a leading agent. The executor asks Consul once more (L1). */
export function planPromotion(view: View, config: DynamicConfig): readonly Intent[] {
  const term = leadingTerm(view);
  const session = sessionId(view.session);
  if (term === null || session === null) return [];
  const isResuming = canResume(view);
  if (freshLook(view.local)?.role !== 'standby' && !isResuming) return [];
  if (config.lead.standbyCluster !== null) return [];
  const why = waitsToWrite(view, config, term) ?? behindOffer(view);
  const restart = why === null ? planReplayRestart(view, config) : [];
  if (restart.length > 0) return restart;
  // No consumer is ahead of the server that it read from.
  const beyond = isResuming ? null : beyondAtPromotion(view);
  const skip = beyond === null ? { beyond } : { beyond, extension: extensionAtPromotion(view) };
  const advances = lastAdvances(view);
  const first = advances.length === 0 ? {} : { advances };
  return why === null
    ? [act({ kind: 'promote', session, term, newestTimeline: newestTaken(view), ...skip, ...first })]
    : [hold('promotion', why)];
}

/** Absent members may have been promoted after this data was, and a lost Consul does not say how often. */
const unknownTimelines = 5;

/**
 * The highest timeline number that any leader may have used. A listed leader without a timeline may have been promoted unnoticed.
 * A second timeline with the same number could not be told from the first (L7).
 *
 * Such a leader took at most the newest number of its time, plus one for each term without a timeline up to its own. Agents of
 * earlier releases skip that many.
 */
function newestTaken(view: View): number {
  const terms = (view.consul.keys?.terms?.value ?? []).filter(
    ({ timeline, term }) => timeline !== null || term !== leadingTerm(view),
  );
  const newest = succeedsUnknownLeader(view)
    ? (freshLook(view.local)?.timeline ?? 1) + unknownTimelines
    : newestTimeline(view.consul);
  const listed = (some: readonly Term[]): readonly number[] => some.flatMap(({ timeline }) => timeline ?? []);
  const last = terms.findLastIndex(({ timeline }) => timeline === null);
  if (last < 0) return newest;
  const before = listed(terms.slice(0, last));
  const after = listed(terms.slice(last));
  // The list knows nothing of the time before it began, nor of a Patroni that has led since its last timeline.
  const newestThen = after.length === 0 ? newest : Math.max(...(before.length === 0 ? after.slice(0, 1) : before));
  return Math.max(newest, newestThen + terms.length - before.length - after.length);
}

/**
 * What is still missing before the server may accept writes in this term: keys in Consul, or enough of the lease; null = nothing.
 */
export function waitsToWrite(view: View, config: DynamicConfig, term: number): Reason | null {
  // A leader that resumes with its own WAL keeps its synchronous standbys. Without a login it could not choose new ones.
  const isReady = isSyncReady(view, config) || (canResume(view) && syncLeaderIn(view.consul.keys) === view.self.name);
  return termWaits(view, term) ?? (isReady ? leaseWaits(view) : { code: 'sync_key_awaited' });
}

/** Why nobody may write in this term yet; null = it is known to all. */
export function termWaits(view: View, term: number): Reason | null {
  return isListed(view, term) ? null : { code: 'term_not_listed', term };
}

/** Why the lease does not allow to start a server that accepts writes; null = it does. */
export function leaseWaits(view: View): Reason | null {
  return boundBecause(view) ?? (hasLeaseLeft(view) ? null : { code: 'lease_short' });
}

/**
 * Restarts an elected standby whose remaining WAL may need higher settings than it runs with. PostgreSQL pauses replay at such a
 * record, and shuts down if it is promoted. After a failed restart the promotion is tried anyway.
 */
function planReplayRestart(view: View, config: DynamicConfig): readonly Intent[] {
  if (mayWrite(view) || replayReport(view).replay === undefined || view.failures.has('restart_server')) return [];
  const settings = [...view.memory.lead.configured.pendingRestart]
    .filter(([name, { from, to }]) => Object.hasOwn(standbyMinimumLabels, name) && Number(to) > Number(from))
    .map(([name]) => name);
  if (settings.length === 0) return [];
  const why = { kind: 'pending_restart', settings } as const;
  return [act({ kind: 'restart_server', plan: wantedServerPlan(view, config), term: null, why })];
}
