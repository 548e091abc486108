import type { Key, Member } from '../../domain/cluster.ts';
import type { ServerIdentity } from '../../domain/health.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { answeringServer, primaryTimeline } from '../../turn/health.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { holdsLeader } from '../../turn/select.ts';
import { isBesidePatroni } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** Why this primary must not hold the leader key, which its agent may have taken by outdated keys: it is known to lack commits. */
export function outrunBecause(view: View): Reason | null {
  return primaryTimeline(view.local) === null ? null : mayBeOutrun(view);
}

/**
 * Non-null if `status` is from a later timeline than this primary is known to have reached. A `status` from before `initialize` is
 * another cluster's. In an empty Consul, the other members' timelines count. Beside Patroni, Patroni has chosen the primary.
 */
export function mayBeOutrun(view: View): Reason | null {
  const server = answeringServer(view.local);
  if (server?.role !== 'primary' || mandateOf(view.self).promotes || isBesidePatroni(view)) return null;
  const { status = null, initialize = null, members = [] } = view.consul.keys ?? {};
  const ofMembers = initialize === null ? [...members].flatMap(([, key]) => timelineOf(key, server)) : [];
  const isStatusOurs = (initialize?.modifyIndex ?? Infinity) < (status?.modifyIndex ?? 0);
  const newest = Math.max(isStatusOurs ? (status?.value?.extras?.timeline ?? 0) : 0, ...ofMembers);
  const isOutrun = newest > server.timeline && refusalOf(view) === null;
  return isOutrun ? { code: 'former_primary', timeline: server.timeline, newest } : null;
}

/** Empty unless the member's agent runs, and its server belongs to the same cluster. */
function timelineOf({ session, value }: Key<Member>, { systemIdentifier }: ServerIdentity): readonly number[] {
  return session !== null && value?.extras?.systemIdentifier === systemIdentifier ? [value.timeline ?? 0] : [];
}

/** Why this primary's slots are not the consumers', in any mode: the cluster's slots were last published from a later timeline. */
export function supersededBecause(view: View, { timeline }: ServerLook): Reason | null {
  const newest = view.memory.lastStatus?.extras?.timeline ?? 0;
  return newest > timeline && !holdsLeader(view) ? { code: 'former_primary', timeline, newest } : outrunBecause(view);
}
