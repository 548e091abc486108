import type { FailoverRequest } from '../../domain/lead.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { positionOf } from '../../domain/server.ts';
import { isUnready, slotNameFromMemberName } from '../../domain/slot.ts';
import { readTimestamp } from '../../domain/timestamp.ts';
import { leasedTerm } from '../../view/lead/lease.ts';
import { standbyClusterOf } from '../../view/lead/standby-cluster.ts';
import { configOf, freshLook, isPaused, sessionId } from '../../view/select.ts';
import type { View } from '../../view/view.ts';
import type { Intent } from '../intent.ts';
import { act, hold } from '../intent.ts';
import { gateToEmpty } from '../slots/standby-gate.ts';

/** A candidate that lags more than this would delay the switchover while it receives the rest. */
const mostLagBytes = 16n * 1024n * 1024n;
/** A request that can't start within this time is dropped: nobody expects a late switchover. */
const expiresAfterMs = 60_000;

/** A longer checkpoint is reported, because the operator waits for it. */
const slowCheckpointMs = 3_000;
/** How long a checkpoint before the hand-over counts as recent. */
const checkpointedForMs = 10_000;

/** What the leader does about the operator's request. */
type SwitchoverAnswer =
  | { readonly kind: 'none' }
  /** `why` null = the request is done, or empty. */
  | { readonly kind: 'clear'; readonly why: Reason | null }
  | { readonly kind: 'wait'; readonly why: Reason }
  | { readonly kind: 'now' };

/**
 * A switchover, one step per turn. A checkpoint is written, consumers are released, and the server gets a fast shutdown so that
 * its standbys receive all WAL. Then its last position is published and the key is released (`release.ts`).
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
      // The leader of a standby cluster writes no WAL of its own. The other members go on from the remote primary.
      if (freshLook(view.local)?.role === 'standby') return [act({ kind: 'release_leader', session })];
      // The checkpoint comes first, because clients can go on meanwhile.
      if (!isCheckpointed(view)) return [act({ kind: 'checkpoint' })];
      const changes = gateToEmpty(view);
      // A primary that shuts down waits for every standby in this list (FACTS 3).
      if (changes.length > 0) return [act({ kind: 'alter_settings', changes, why: 'switchover' })];
      return [act({ kind: 'stop_server', mode: 'fast', why: { code: 'switchover' } })];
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
  const isSlow = request !== null && view.nowMs - request.sinceMs >= slowCheckpointMs;
  return verdict.kind === 'now' && !isCheckpointed(view) && isSlow ? { code: 'checkpoint_first' } : null;
}

/** Whether a checkpoint has just ended. The one at shutdown then writes only what has changed since. */
function isCheckpointed({ nowMs, memory: { lead } }: View): boolean {
  return lead.checkpointedAtMs !== null && nowMs - lead.checkpointedAtMs < checkpointedForMs;
}

/** Whether the server is stopping, or has stopped, to hand over in the present term. */
export function isHandingOver(view: View): boolean {
  const term = leasedTerm(view);
  const isBegun = term !== null && view.memory.lead.handover?.term === term;
  return isBegun || verdictOn(view).kind === 'now';
}

/** Publishes the server's last position, which no look has shown: the place of its shutdown checkpoint. */
export function planFinalPosition(view: View): readonly Intent[] {
  const term = leasedTerm(view);
  const session = sessionId(view.session);
  const { disk } = view.local;
  const status = view.consul.keys?.status?.value ?? null;
  if (term === null || session === null || view.memory.lead.handover?.term !== term) return [];
  if (disk?.kind !== 'cluster' || status === null || status.extras?.term !== term) return [];
  const { checkpointLsn } = disk.control;
  if (status.optime >= checkpointLsn || view.failures.has('publish_status')) return [];
  // No consumer has read beyond the end of the WAL, so the next leader need not move its own WAL on.
  const extras = { ...status.extras, ceiling: status.extras.ceiling === null ? null : checkpointLsn };
  const last = { ...status, optime: checkpointLsn, extras };
  return [act({ kind: 'publish_status', session, status: last, legacyOptime: false })];
}

function verdictOn(view: View): SwitchoverAnswer {
  const key = view.consul.keys?.failover ?? null;
  const term = leasedTerm(view);
  if (key === null || term === null) return { kind: 'none' };
  const look = freshLook(view.local);
  if (look === null || view.memory.lead.handover?.term === term) return { kind: 'none' };
  const request = key.value;
  const { name } = view.self;
  if (request === null || (request.leader === null && request.candidate === null)) return { kind: 'clear', why: null };
  if (look.role === 'standby' && standbyClusterOf(view) === null) return { kind: 'none' };
  if (request.candidate === name) return { kind: 'clear', why: null };
  if (request.leader !== null && request.leader !== name) {
    // A request from before this term has led to it. A newer one names a member that does not lead.
    const isDone = request.candidate === null && key.modifyIndex < term;
    return { kind: 'clear', why: isDone ? null : { code: 'does_not_lead', member: request.leader } };
  }
  const dueMs = dueWallMs(request);
  if (dueMs === null) return { kind: 'clear', why: { code: 'time_unreadable' } };
  if (view.nowWallMs < dueMs) return { kind: 'none' };
  const why = obstacle(view, look, request);
  if (why === null) return { kind: 'now' };
  const sinceMs = view.nowMs - (view.memory.lead.request?.sinceMs ?? view.nowMs);
  const isExpired = request.scheduledAt === null ? sinceMs >= expiresAfterMs : view.nowWallMs - dueMs >= expiresAfterMs;
  return isExpired ? { kind: 'clear', why } : { kind: 'wait', why };
}

/** When it is due; -Infinity = at once, null = its time can't be read. */
function dueWallMs({ scheduledAt }: FailoverRequest): number | null {
  return scheduledAt === null ? -Infinity : (readTimestamp(scheduledAt)?.atWallMs ?? null);
}

function obstacle(view: View, look: ServerLook, request: FailoverRequest): Reason | null {
  const { candidate, site } = request;
  // The server could not be started again.
  if (configOf(view) === null) return { code: 'no_config' };
  if (isPaused(view) && (candidate === null || request.scheduledAt !== null)) {
    return { code: candidate === null ? 'paused_without_candidate' : 'paused_with_time' };
  }
  if (candidate !== null) return unreadyBecause(view, look, candidate, request);
  const others = [...(view.consul.keys?.members ?? [])].flatMap(([name, { value }]) =>
    name === view.self.name || (site !== undefined && value?.site !== site) ? [] : [name],
  );
  const causes = others.flatMap((name) => unreadyBecause(view, look, name, request) ?? []);
  if (causes.length < others.length) return null;
  if (causes.length > 0) return { code: 'none_ready', causes };
  return site === undefined ? { code: 'no_other_member' } : { code: 'nobody_at_site', site };
}

/** Why the member can't take over at once; null = it can. */
function unreadyBecause(view: View, look: ServerLook, name: string, request: FailoverRequest): Reason | null {
  const key = view.consul.keys?.members.get(name);
  const member = key?.value ?? null;
  if (key?.session == null || member === null) return { code: 'candidate_absent', member: name };
  if (member.tags.nofailover) return { code: 'candidate_nofailover', member: name };
  if (member.state !== 'running') return { code: 'candidate_down', member: name, state: member.state };
  const slot = slotNameFromMemberName(name);
  const row = look.replication.find((one) => one.applicationName === name || one.slotName === slot);
  if (row?.state !== 'streaming') return { code: 'candidate_not_streaming', member: name };
  const lag = (positionOf(look) ?? 0n) - (row.replayLsn ?? 0n);
  if (lag > mostLagBytes) return { code: 'candidate_lags', member: name };
  return notSynchronous(view, name, request) ?? unreadySlotsOf(view, name, request);
}

/** In synchronous mode only a manual failover, which names no leader, may choose a standby that is not synchronous. */
function notSynchronous(view: View, name: string, { leader }: FailoverRequest): Reason | null {
  if (configOf(view)?.lead.synchronousMode === false || leader === null) return null;
  return view.consul.keys?.sync?.value?.standbys.includes(name) === true
    ? null
    : { code: 'candidate_not_synchronous', member: name };
}

function unreadySlotsOf(view: View, name: string, { force }: FailoverRequest): Reason | null {
  if (force || configOf(view)?.lead.promotionGuard === 'off') return null;
  const verdicts = [...(view.consul.keys?.members.get(name)?.value?.slots.values() ?? [])];
  const unready = verdicts.filter(isUnready).map(({ slot }) => slot);
  return unready.length === 0 ? null : { code: 'candidate_slots_unready', member: name, slots: unready.sort() };
}
