import { addresseesOf, dueWallMs, expiresAfterMs, occasionOf, standingOf } from '../../cluster/handover.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { FailoverRequest } from '../../domain/lead.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { gateToEmpty } from '../../slots/plan/standby-gate.ts';
import { withFinalPositions } from '../../slots/view/final-positions.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer, isLockedOut } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, freshLook, isPaused, sessionId } from '../../turn/select.ts';
import { leasedTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { hasAnswered, hasReplayed, isDelayedOnPurpose, replayDelayOf, unreadyBecause } from './successors.ts';

/** How long the leader waits for the first answer to its roll call, and how long for all of them. */
const firstAnswerMs = 7_000;
const allAnswersMs = 1_000;

/** A longer checkpoint is reported, because the operator waits for it. */
const slowCheckpointMs = 3_000;
/** How long a checkpoint before the hand-over counts as recent. */
const checkpointedForMs = 10_000;

/** How long a refusal is published before the request is dropped. */
const refusalShownMs = 2_000;
const invalidPassword = '28P01';

/** What the leader does about the operator's request. */
type SwitchoverAnswer =
  | { readonly kind: 'none' }
  /** `why` null = the request is done, or empty. */
  | { readonly kind: 'clear'; readonly why: Reason | null }
  | { readonly kind: 'wait'; readonly why: Reason }
  /** `successors`: the candidates that have passed the roll call; empty = the roll call is not over. */
  | { readonly kind: 'now'; readonly successors: readonly string[]; readonly delay: Reason | null };

/**
 * A switchover, one step per turn. A checkpoint is written, the candidate shows that it is alive and has replayed it, consumers are released,
 * and the server gets a fast shutdown so that the candidate receives all WAL.
 * Then its last position is published and the key is released (`release.ts`).
 */
export function planSwitchover(view: View): readonly Intent[] {
  const request = view.consul.keys?.failover ?? null;
  const session = sessionId(view.session);
  if (request === null || session === null) return [];
  const verdict = verdictOn(view);
  switch (verdict.kind) {
    case 'none':
      return [];
    case 'clear':
      return [act({ kind: 'clear_failover', index: request.modifyIndex, why: verdict.why })];
    case 'wait':
      return [hold('switchover', verdict.why)];
    case 'now': {
      const { successors } = verdict;
      const isStandby = freshLook(view.local)?.role === 'standby';
      // The checkpoint comes first, because clients can go on meanwhile.
      if (!isStandby && !isCheckpointed(view)) return [act({ kind: 'checkpoint' })];
      if (successors.length === 0) return [];
      // The leader of a standby cluster writes no WAL of its own. The other members go on from the remote primary.
      if (isStandby) return [act({ kind: 'release_leader', session })];
      const changes = gateToEmpty(view);
      // A primary that shuts down waits for every standby in this list (FACTS 3).
      if (changes.length > 0) return [act({ kind: 'alter_settings', changes, why: 'switchover' })];
      return [act({ kind: 'stop_server', mode: 'fast', why: { code: 'switchover' }, successors })];
    }
  }
}

/**
 * Why this leader does not hand over yet although it was asked to; null = it does, or nobody asked. Published for operators on
 * any host.
 */
export function handoverWaits(view: View): Reason | null {
  const verdict = verdictOn(view);
  if (verdict.kind === 'wait') return verdict.why;
  const { request } = view.memory.lead;
  // Published before the request is dropped, so that whoever waits for the result learns the reason.
  if (verdict.kind === 'now' && verdict.delay !== null) return verdict.delay;
  const isSlow = request !== null && view.nowMs - request.sinceMs >= slowCheckpointMs;
  return verdict.kind === 'now' && !isCheckpointed(view) && isSlow ? { code: 'checkpoint_first' } : null;
}

/** Whether a checkpoint has just ended. The one at shutdown then writes only what has changed since. */
function isCheckpointed({ nowMs, memory: { lead } }: View): boolean {
  const atMs = lead.checkpointedAtMs ?? -Infinity;
  return atMs >= (lead.request?.sinceMs ?? -Infinity) && nowMs - atMs < checkpointedForMs;
}

/** Whether the server is stopping, or has stopped, to hand over in the present term. */
export function isHandingOver(view: View): boolean {
  const term = leasedTerm(view);
  const isBegun = term !== null && view.memory.lead.handover?.term === term;
  return isBegun || verdictOn(view).kind === 'now';
}

/** Publishes the server's last position, which no look has shown: the place of its shutdown checkpoint, and its consumers' positions. */
export function planFinalPosition(view: View): readonly Intent[] {
  const term = leasedTerm(view);
  const session = sessionId(view.session);
  const { disk } = view.local;
  const status = view.consul.keys?.status?.value ?? null;
  if (term === null || session === null || view.memory.lead.handover?.term !== term) return [];
  if (disk?.kind !== 'cluster' || status === null || status.extras?.term !== term) return [];
  const { checkpointLsn, state } = disk.control;
  // After an immediate shutdown, the WAL continues beyond the last checkpoint.
  if (state !== 'shut down') return [];
  if (status.optime >= checkpointLsn || view.failures.has('publish_status')) return [];
  // No consumer has read beyond the end of the WAL, so the next leader need not move its own WAL on.
  const extras = { ...status.extras, ceiling: status.extras.ceiling === null ? null : checkpointLsn };
  const last = { ...withFinalPositions(view, status), optime: checkpointLsn, extras };
  return [act({ kind: 'publish_status', session, status: last, legacyOptime: false })];
}

function verdictOn(view: View): SwitchoverAnswer {
  const { keys } = view.consul;
  const term = leasedTerm(view);
  const look = freshLook(view.local);
  if (keys?.failover == null || term === null) return { kind: 'none' };
  if (look === null && !isLockedOut(view.local)) return { kind: 'none' };
  const { handover, request: seen } = view.memory.lead;
  const isPromoting = answeringServer(view.local)?.role === 'standby' && standbyClusterOf(view) === null;
  if (handover?.term === term || isPromoting) return { kind: 'none' };
  const { nowMs, nowWallMs } = view;
  const seenForMs = nowMs - (seen?.sinceMs ?? nowMs);
  const standing = standingOf(keys, { nowWallMs, seenForMs, wasAheadInTerm: seen?.aheadInTerm === term });
  if (standing.kind === 'waiting') return { kind: 'none' };
  if (standing.kind !== 'due') return { kind: 'clear', why: standing.why };
  const { request } = standing;
  const waitedMs = request.scheduledAt === null ? seenForMs : nowWallMs - dueWallMs(request);
  const ifBlocked = waitedMs >= expiresAfterMs ? 'clear' : 'wait';
  if (look === null) return { kind: ifBlocked, why: { code: 'locked_out' } };
  const occasion = { ...occasionOf(request, configOf(view)), isDue: true };
  const refusal = occasion.kind === 'switchover' ? byPasswords(view) : null;
  if (refusal !== null) return refusal;
  // The former leader is restarted, which ends the only session that its agent has.
  if (occasion.kind === 'switchover' && look.refusesNewLogins !== undefined)
    return {
      kind: ifBlocked,
      why: { code: 'told', as: 'locked_out', text: `a new login is refused: ${look.refusesNewLogins}` },
    };
  // Clients cannot write while the successor replays. A manual failover accepts that.
  const needsReplay = (name: string): boolean =>
    occasion.kind === 'switchover' && look.role === 'primary' && !isDelayedOnPurpose(keys, name);
  const found = addresseesOf(keys, request).map((name) => ({
    name,
    why: unreadyBecause(keys, look, name, occasion) ?? (needsReplay(name) ? replayDelayOf(keys, name) : null),
  }));
  const ready = found.filter(({ why }) => why === null).map(({ name }) => name);
  const why =
    obstacle(view, request) ??
    (ready.length > 0
      ? null
      : nobodyReady(
          request,
          found.flatMap((one) => one.why ?? []),
        ));
  if (why === null) return byRollCall(view, keys, look, ready, { needsReplay, ifBlocked });
  return { kind: ifBlocked, why };
}

/** The checkpoint for this request also tests the passwords; null = none was rejected. */
function byPasswords({ failures, memory, nowMs }: View): SwitchoverAnswer | null {
  const failure = failures.get('checkpoint');
  if (failure?.sqlstate !== invalidPassword || failure.lastAtMs < (memory.lead.request?.sinceMs ?? nowMs)) return null;
  const why: Reason = { code: 'password_rejected', message: failure.message };
  return { kind: nowMs - failure.lastAtMs < refusalShownMs ? 'wait' : 'clear', why };
}

function byRollCall(
  view: View,
  keys: ClusterKeys,
  look: ServerLook,
  ready: readonly string[],
  { needsReplay, ifBlocked }: { readonly needsReplay: (name: string) => boolean; readonly ifBlocked: 'clear' | 'wait' },
): SwitchoverAnswer {
  const { request, checkpointedAtMs } = view.memory.lead;
  const call = request?.rollCall;
  const open = { kind: 'now', successors: [], delay: null } as const;
  const isCurrent = look.role === 'standby' || (isCheckpointed(view) && call?.atMs === checkpointedAtMs);
  if (call === undefined || !isCurrent) return open;
  const alive = ready.filter((name) => hasAnswered(keys, look, name, call));
  const successors = alive.filter((name) => !needsReplay(name) || hasReplayed(look, name, call));
  const waitedMs = view.nowMs - call.atMs;
  if (successors.length < ready.length && waitedMs < allAnswersMs) return open;
  if (successors.length > 0) return { ...open, successors };
  const [behind] = alive;
  const delay: Reason =
    behind === undefined
      ? { code: 'candidate_silent', members: ready }
      : { code: 'candidate_lags', member: behind, replay: 'behind' };
  if (waitedMs < firstAnswerMs) return { ...open, delay };
  return { kind: behind === undefined ? 'clear' : ifBlocked, why: delay };
}

function obstacle(view: View, { candidate, scheduledAt }: FailoverRequest): Reason | null {
  // The server could not be started again.
  if (configOf(view) === null) return { code: 'no_config' };
  if (!isPaused(view) || (candidate !== null && scheduledAt === null)) return null;
  return { code: candidate === null ? 'paused_without_candidate' : 'paused_with_time' };
}

function nobodyReady({ candidate, site }: FailoverRequest, causes: readonly Reason[]): Reason {
  const [first] = causes;
  if (first !== undefined) return candidate === null ? { code: 'none_ready', causes } : first;
  return site === undefined ? { code: 'no_other_member' } : { code: 'nobody_at_site', site };
}
