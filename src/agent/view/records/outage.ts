import { dueWallMs, requestIn } from '../../../cluster/handover.ts';
import { isRunningPrimary } from '../../../cluster/members.ts';
import { type ClusterKeys, leaderName } from '../../../domain/cluster.ts';
import type { ChangeCause, Downtime } from '../../../domain/records.ts';
import { freshLook } from '../../../turn/select.ts';
import type { View } from '../../../turn/view.ts';

/** The last leader that this agent saw serving. `term`: the `ModifyIndex` of its leader key. */
export interface SeenLeader {
  readonly name: string;
  readonly term: number;
}

/** When this agent last saw signs of life of the leader, on the monotonic clock; null = never. */
export interface LifeSigns {
  readonly beatAtMs: number | null;
  /** This standby received WAL after that time. */
  readonly walAtMs: number | null;
}

/** What this agent has observed since the leader stopped serving. */
export interface Outage {
  readonly sinceMs: number;
  /** It was noticed on a server, not just by a key that expired later. */
  readonly isSeenAtOnce: boolean;
  readonly signs: LifeSigns;
  /** An operator's request, and whether it preceded the outage or answered it. */
  readonly asked: { readonly cause: ChangeCause; readonly isFirst: boolean } | null;
  /** When the leader first reported that its server is shutting down. It refuses writes from then on, but still sends WAL. */
  readonly stoppingAtMs?: number;
  /** When the leader's member key was first seen missing. */
  readonly goneAtMs: number | null;
  /** The leader key was released, rather than expired or evicted. */
  readonly isReleased: boolean;
  readonly isConsulLost: boolean;
  /** When this standby last streamed from a server after the outage began. */
  readonly streamedAtMs: number | null;
  /** When this member's server began to accept writes. */
  readonly endedAtMs: number | null;
}

/** Longer than the pause between two heartbeats, plus the time in which a standby notices new WAL. */
const silenceMs = 5_000;
/** A receiver notices a dead host after `wal_receiver_timeout`, which is a minute by default. */
const streamTimeoutMs = 90_000;

/** Whether `view` shows that this leader serves, as far as another member can tell. */
export function seemsToServe({ local }: View, keys: ClusterKeys, leader: string): boolean {
  const look = freshLook(local);
  const isFed = look === null || (look.role === 'standby' && look.receiver?.status === 'streaming');
  return isFed && isRunningPrimary(keys.members.get(leader)?.value ?? null);
}

/** The outage with what `view` adds to it. `before` null = it begins now. */
export function outageAfter(
  before: Outage | null,
  view: View,
  keys: ClusterKeys,
  { former, signs }: { readonly former: SeenLeader; readonly signs: LifeSigns },
): Outage {
  const { nowMs } = view;
  const isGone = !keys.members.has(former.name);
  const isStreaming = freshLook(view.local)?.receiver?.status === 'streaming';
  const isReleased = keys.lease?.value?.state === 'released' && keys.lease.modifyIndex > former.term;
  const asked = askedIn(keys, view.nowWallMs);
  // The next leader's heartbeats are no signs of the former one.
  const isSucceeded = (leaderName(keys) ?? former.name) !== former.name;
  const isStopping = keys.members.get(former.name)?.value?.state === 'stopping';
  const stoppingAtMs = before?.stoppingAtMs ?? (isStopping ? nowMs : undefined);
  return {
    sinceMs: before?.sinceMs ?? nowMs,
    ...(stoppingAtMs === undefined ? {} : { stoppingAtMs }),
    isSeenAtOnce: before?.isSeenAtOnce ?? (!isGone || isReleased),
    signs: before !== null && isSucceeded ? before.signs : signs,
    asked: before?.asked ?? (asked === null ? null : { cause: asked, isFirst: before === null }),
    goneAtMs: before?.goneAtMs ?? (isGone ? nowMs : null),
    isReleased: before?.isReleased === true || (isReleased && !isSucceeded),
    isConsulLost: before?.isConsulLost === true || (view.consul.contact.kind === 'broken' && !isSucceeded),
    streamedAtMs: isStreaming ? nowMs : (before?.streamedAtMs ?? null),
    endedAtMs: before?.endedAtMs ?? null,
  };
}

function askedIn(keys: ClusterKeys, nowWallMs: number): ChangeCause | null {
  const request = requestIn(keys);
  if (request === null || dueWallMs(request) > nowWallMs) return null;
  return request.leader === null ? 'manual_failover' : 'switchover';
}

/**
 * The cause as the next leader can infer it. `reportsItself`: the former leader's agent would have recorded a graceful stop,
 * which looks like its lifeline's work from outside.
 */
export function inferredCause(outage: Outage, isManaged: boolean, reportsItself: boolean): ChangeCause {
  if (outage.asked?.isFirst === true) return outage.asked.cause;
  const failure = isManaged ? managedFailure(outage, reportsItself) : observedFailure(outage, reportsItself);
  return failure ?? outage.asked?.cause ?? 'unknown';
}

function managedFailure(outage: Outage, reportsItself: boolean): ChangeCause | null {
  const { goneAtMs, isReleased, isConsulLost, signs } = outage;
  if (isConsulLost) return 'consul_lost';
  if (goneAtMs === null) return null;
  if (isReleased) return reportsItself ? 'agent_crash' : null;
  // The host still sent WAL when its heartbeats no longer reached Consul.
  const isCutOff = signs.beatAtMs !== null && (signs.walAtMs ?? -Infinity) > signs.beatAtMs + silenceMs;
  return isCutOff ? 'consul_lost' : 'host_lost';
}

/** An observing agent stops no server, so its end says something about the host only if the server ended with it. */
function observedFailure({ goneAtMs, signs, streamedAtMs }: Outage, reportsItself: boolean): ChangeCause | null {
  if (goneAtMs === null || !reportsItself) return null;
  const hasOutlivedAgent = (signs.walAtMs ?? 0) > goneAtMs || (streamedAtMs ?? 0) > goneAtMs + streamTimeoutMs;
  return hasOutlivedAgent ? null : 'host_lost';
}

/**
 * When the former leader was last known to be alive; null = not known. Its keys and a standby's connection outlive a dead host,
 * so their end does not tell. Without heartbeats only a release of the leader key does.
 */
export function lastAliveAtMs({ signs: { beatAtMs, walAtMs }, isReleased, sinceMs }: Outage): number | null {
  const atMs = beatAtMs ?? (isReleased ? sinceMs : null);
  return atMs === null ? null : Math.max(atMs, walAtMs ?? atMs);
}

/** The time from the former primary's end until this server accepted writes. */
export function downtimeOf(outage: Outage, nowMs: number): Downtime {
  const { sinceMs, isSeenAtOnce, goneAtMs, isReleased, signs, endedAtMs } = outage;
  const { beatAtMs, walAtMs } = signs;
  // A dead host is noticed late, but its heartbeats show when it died. A server that sent WAL was still the primary.
  const isLate = !isSeenAtOnce || (goneAtMs !== null && !isReleased);
  const noticedAtMs = !isLate || beatAtMs === null ? sinceMs : Math.min(sinceMs, beatAtMs);
  const fromMs = Math.min(outage.stoppingAtMs ?? Infinity, Math.max(noticedAtMs, walAtMs ?? -Infinity));
  const ms = Math.max(0, Math.round((endedAtMs ?? nowMs) - fromMs));
  return { ms, isLowerBound: !isSeenAtOnce && beatAtMs === null };
}
