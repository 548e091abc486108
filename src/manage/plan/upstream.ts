import { addressOf, downstreamOf } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Upstream } from '../../domain/lead.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import type { Reason } from '../../domain/reason.ts';
import { hasMemberSlots } from '../../slots/view/physical-slots.ts';
import { remoteUpstream } from '../../slots/view/standby-cluster.ts';
import { holdsLeader, ownUpstream } from '../../turn/select.ts';
import type { ConsulView, View } from '../../turn/view.ts';

/** How this server would stream from the member; null = the member's key has no address. */
export function upstreamAt(view: View, member: string): Upstream | null {
  const key = view.consul.keys?.members.get(member);
  const address = key === undefined ? null : addressOf(key);
  if (address === null) return null;
  const slot = hasMemberSlots(view) ? memberSlotIn(view.consul.keys, view.self.name) : null;
  return { member, host: address.host, port: address.port, slot };
}

/**
 * The upstream that this server should have: the member in its tag `replicatefrom` while that runs, otherwise the leader; null =
 * none.
 */
export function wantedUpstream(view: View): Upstream | null {
  const { keys } = view.consul;
  const { name, tags } = view.self;
  if (keys === null || tags.nostream) return null;
  if (holdsLeader(view)) return remoteUpstream(view);
  const leader = leaderName(keys);
  const from = tags.replicatefrom;
  if (from !== null && from !== name && from !== leader && isRunning(view.consul, from)) {
    const isCircle = downstreamOf(keys, name).includes(from);
    const upstream = isCircle ? null : upstreamAt(view, from);
    if (upstream !== null) return upstream;
  }
  // While nobody leads, every standby keeps its upstream. In a new standby cluster, the member that creates it streams from the
  // remote primary.
  const kept = view.memory.lead.configured.plan?.upstream ?? presentUpstream(view);
  if (leader === null) return kept ?? (isInitializing(view) ? remoteUpstream(view) : null);
  return leader === name ? kept : (upstreamAt(view, leader) ?? kept);
}

/** The upstream in the standby's present settings, as an earlier run of the agent has set it. */
function presentUpstream(view: View): Upstream | null {
  const { look } = view.local;
  if (look?.role !== 'standby') return null;
  const { upstreamHost: host, upstreamPort, primarySlotName } = look.settings;
  if (host === null || host === '') return null;
  const slot = primarySlotName === '' ? null : primarySlotName;
  return { member: ownUpstream(view) ?? host, host, port: upstreamPort ?? 5432, slot };
}

/** Why a standby must not be (re)started: somebody leads, but the leader's address is not known. Null = it may start. */
export function upstreamMissing(view: View, { upstream }: ServerPlan): Reason | null {
  const leader = view.consul.keys === null ? null : leaderName(view.consul.keys);
  if (upstream !== null || view.self.tags.nostream || leader === null || leader === view.self.name) return null;
  return { code: 'leader_address_unknown', leader };
}

/** Whether this member holds the lock on `initialize`, so that it creates the cluster. */
export function isInitializing(view: View): boolean {
  const initialize = view.consul.keys?.initialize ?? null;
  return initialize?.session != null && view.session.kind === 'held' && initialize.session === view.session.id;
}

/** Whether another member holds that lock. */
export function isMadeElsewhere(view: View): boolean {
  return view.consul.keys?.initialize?.session != null && !isInitializing(view);
}

/** Whether the member's session is alive and its key reports a running server. */
export function isRunning(consul: ConsulView, member: string): boolean {
  const key = consul.keys?.members.get(member);
  return key !== undefined && key.session !== null && key.value?.state === 'running';
}
