import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { FailoverRequest } from '../domain/lead.ts';
import type { Reason } from '../domain/reason.ts';
import { readTimestamp } from '../domain/timestamp.ts';
import type { Occasion } from './candidates.ts';

/** A request that cannot start within this time is dropped: nobody expects a late switchover. */
export const expiresAfterMs = 60_000;

/**
 * The request in the key `failover`; null = there is none that may be acted on. A partly readable one does not count. Without
 * its time it would run at once, and without its leader it would accept the loss of data.
 */
export function requestIn(keys: ClusterKeys | null): FailoverRequest | null {
  const request = keys?.failover?.problem === null ? keys.failover.value : null;
  return request === null || (request.leader === null && request.candidate === null) ? null : request;
}

/** Whether there is something to cancel. Patroni leaves an empty value behind. */
export function hasRequest(keys: ClusterKeys): boolean {
  return requestIn(keys) !== null || keys.failover?.problem != null;
}

/** -Infinity = at once, Infinity = its time cannot be read. */
export function dueWallMs({ scheduledAt }: FailoverRequest): number {
  return scheduledAt === null ? -Infinity : (readTimestamp(scheduledAt)?.atWallMs ?? Infinity);
}

/** What the key `failover` means for the present leader. */
export type RequestStanding =
  /** There is no request, or its time has not come. */
  | { readonly kind: 'waiting' }
  | { readonly kind: 'refused'; readonly why: Reason }
  /** It has had its one attempt. `why` null = it succeeded, or asks for nothing. */
  | { readonly kind: 'spent'; readonly why: Reason | null }
  | { readonly kind: 'due'; readonly request: FailoverRequest };

/** When and how the leader has seen the request. */
export interface Sighting {
  readonly nowWallMs: number;
  readonly seenForMs: number;
  /** Whether its scheduled time was still ahead at some moment of the present term. */
  readonly wasAheadInTerm: boolean;
}

/**
 * A request is valid only in the term in which it became due. Every attempt ends the term, and so does a restart of the
 * leader's agent. So no request stops a primary twice, and no record of attempts is needed.
 */
export function standingOf(keys: ClusterKeys, { nowWallMs, seenForMs, wasAheadInTerm }: Sighting): RequestStanding {
  const { failover, leader } = keys;
  if (failover === null || leader === null) return { kind: 'waiting' };
  if (failover.problem !== null)
    return { kind: 'refused', why: { code: 'request_unreadable', message: failover.problem } };
  const request = requestIn(keys);
  if (request === null || request.candidate === leader.value) return { kind: 'spent', why: null };
  const dueMs = dueWallMs(request);
  const isSpent = failover.modifyIndex < leader.modifyIndex && nowWallMs >= dueMs && !wasAheadInTerm;
  if (request.leader !== null && request.leader !== leader.value) {
    if (!isSpent) return { kind: 'refused', why: { code: 'does_not_lead', member: request.leader } };
    if (request.candidate === null) return { kind: 'spent', why: null };
  }
  if (isSpent) return { kind: 'spent', why: { code: 'request_spent' } };
  if (dueMs === Infinity) return { kind: 'refused', why: { code: 'time_unreadable' } };
  if (nowWallMs < dueMs) return { kind: 'waiting' };
  const isStale = request.scheduledAt !== null && nowWallMs - seenForMs - dueMs >= expiresAfterMs;
  return isStale ? { kind: 'refused', why: { code: 'request_stale' } } : { kind: 'due', request };
}

/** A request that names no leader is a manual failover. */
export function occasionOf(
  { leader, force }: FailoverRequest,
  config: DynamicConfig | null,
): Exclude<Occasion, { kind: 'election' }> {
  return { kind: leader === null ? 'failover' : 'switchover', config, acceptsUnreadySlots: force };
}

/** The members among which the request allows to choose. */
export function addresseesOf(keys: ClusterKeys, { candidate, site }: FailoverRequest): readonly string[] {
  if (candidate !== null) return [candidate];
  return [...keys.members].flatMap(([name, { value }]) =>
    name === leaderName(keys) || (site !== undefined && value?.site !== site) ? [] : [name],
  );
}

/** The number of the leader's open roll call; 0 = none. */
export function rollCallIn(keys: ClusterKeys | null): number {
  return keys?.members.get(leaderName(keys) ?? '')?.value?.extras?.rollCall ?? 0;
}
