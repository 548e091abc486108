import { equal } from '../../base/equal.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Vacancy } from '../../turn/lead-state.ts';
import { isPaused, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { boundInRace } from './failsafe.ts';
import { formerLeaderLives } from './former-leader.ts';

/**
 * The newest term that this member knows; 0 = nobody has led yet. A term may end before it is listed. A new agent then learns of it
 * from the bids of the others, who would otherwise take its bid for an old one. A bid beyond the index is from a Consul that was lost.
 */
function newestTerm({ memory }: View, { terms, members, index }: ClusterKeys): number {
  const listed = (terms?.value ?? []).map(({ term }) => term);
  const bid = [...members.values()].map(({ value }) => value?.extras?.bid?.after ?? 0).filter((term) => term <= index);
  return Math.max(0, memory.lead.lastLeader?.term ?? 0, ...listed, ...bid);
}

/** Adds to the view what is known about a vacant leader key. */
export function withVacancy(view: View): View {
  const { keys } = view.consul;
  const before = view.memory.lead.vacant;
  if (keys === null || leaderName(keys) !== null) return before === null ? view : withVacant(view, null);
  const vacant: Vacancy = {
    sinceMs: before?.sinceMs ?? view.nowMs,
    after: newestTerm(view, keys),
    pausedUntilMs: pausedUntil(view),
    openSinceMs: before?.openSinceMs ?? null,
    isKeyDelayed: before?.isKeyDelayed ?? false,
    ...(before?.formerPrimaryAtMs == null ? {} : { formerPrimaryAtMs: before.formerPrimaryAtMs }),
    ...readiness(view),
  };
  // The next check needs the vacancy in the view.
  const known = withVacant(view, vacant);
  const isOpen = boundInRace(known) === null && formerLeaderLives(known) === null;
  const openSinceMs = isOpen ? (vacant.openSinceMs ?? view.nowMs) : null;
  return openSinceMs === vacant.openSinceMs ? known : withVacant(view, { ...vacant, openSinceMs });
}

export function withFormerRole(view: View, isPrimary: boolean | null): View {
  const { vacant } = view.memory.lead;
  if (vacant === null || (isPrimary !== true && vacant.formerPrimaryAtMs == null)) return view;
  return withVacant(view, { ...vacant, formerPrimaryAtMs: isPrimary === false ? null : view.nowMs });
}

/** Other members usually meet the same obstacles, so their turns must not run out meanwhile (L3). */
function readiness(view: View): Pick<Vacancy, 'readySinceMs'> {
  const session = sessionId(view.session);
  const own = view.consul.keys?.members.get(view.self.name);
  const bid = own?.session === session ? (own.value?.extras?.bid ?? null) : null;
  const isWaiting = bid !== null && (bid.unfit !== null || bid.awaitsFormer === true);
  if (isWaiting || session === null || view.consul.contact.kind !== 'good') return { readySinceMs: Infinity };
  const before = view.memory.lead.vacant?.readySinceMs;
  return before === undefined ? {} : { readySinceMs: Math.min(before, view.nowMs) };
}

function withVacant(view: View, vacant: Vacancy | null): View {
  const { memory } = view;
  if (equal(vacant, memory.lead.vacant)) return view;
  return { ...view, memory: { ...memory, lead: { ...memory.lead, vacant } } };
}

function pausedUntil(view: View): number | null {
  const pausedUntilMs = view.memory.lead.vacant?.pausedUntilMs ?? null;
  if (isPaused(view)) return Infinity;
  return pausedUntilMs === Infinity ? view.nowMs : pausedUntilMs;
}
