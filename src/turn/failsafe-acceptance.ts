import type { Acceptance } from '../domain/failsafe.ts';
import { leaseSeconds } from '../domain/lead.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { View } from './view.ts';

/** The failsafe agreement that binds this member now; null = none. */
export function acceptanceOf(view: View): Acceptance | null {
  const { acceptance } = view.memory.lead.failsafe;
  return acceptance !== null && view.nowMs < acceptance.untilMs ? acceptance : null;
}

/**
 * A leader that can't renew its session for this part of its lease asks the other members. So it can ask several times within its
 * lease.
 */
export const silentAfterTtls = 0.3;

/** Whether this member can't reach Consul either, judged by its own session. */
export function isConsulSilent({ session, consul, nowMs }: View): boolean {
  if (session.kind === 'none' || consul.contact.kind !== 'good') return true;
  return nowMs - session.renewedAtMs >= leaseSeconds(session.ttlSeconds) * 1_000 * silentAfterTtls;
}

/**
 * The slot's position on the leader, as told in a failsafe request; null = not told, or not trusted. While Consul answers here,
 * only `status` counts.
 */
export function toldPosition(view: View, slot: string): Lsn | null {
  const believed = acceptanceOf(view)?.believed ?? null;
  const { keys } = view.consul;
  if (believed === null || !isConsulSilent(view) || keys?.status?.modifyIndex !== believed.index) return null;
  return believed.positions.get(slot) ?? null;
}
