// An empty Consul is not permission to lead (L2.3). It may be a new one, or the wrong one, and a primary may run elsewhere.
//
// Without a record of a leader, a member takes the leader key by itself only if it is known to have every commit:
//
// - Its server is a standby that does not stream, and whose data last ran as the primary or is a new cluster. Each of its heirs,
//   the members that could have been promoted in its place (`Led.heirs`), must report that its WAL ends no later.
// - Its server is a standby that does not stream, the mode is strictly synchronous, and the agent remembers the former keys.
//   Every member that it remembers must report the same.
// - Its server runs as a primary, and all its heirs are registered in this Consul.
//
// Any other standby waits for an operator's failover.

import { compareData } from '../../cluster/election.ts';
import { walEndInRace } from '../../cluster/quorum.ts';
import { replacedBecause, synchronyIn } from '../../cluster/sync.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Led } from '../../domain/disk.ts';
import type { WalEnd } from '../../domain/lead.ts';
import type { ReasonOf } from '../../domain/reason.ts';
import { furthestOf, senderOf, type ServerLook } from '../../domain/server.ts';
import { answeringServer } from '../../turn/health.ts';
import type { DataMemory } from '../../turn/lead-state.ts';
import { configOf, freshLook, isManualFailover, isPaused, ownUpstream, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * Whether Consul shows that this cluster has, or has had, a leader. Patroni and an observing agent record no term. The keys that
 * they leave behind count only for an agent that has seen them lead.
 */
export function hasLeaderRecord({ consul: { keys }, memory }: View): boolean {
  if (keys === null) return false;
  if (leaderName(keys) !== null || keys.terms?.value?.[0] !== undefined) return true;
  const hasSeenLeader = memory.lead.lastLeader !== null;
  const hasLeaderPosition = keys.status !== null || keys.optimeLeader !== null;
  return hasSeenLeader && hasLeaderPosition;
}

/** Why this standby needs an operator's failover while Consul has no record of a leader; null = it does not. */
export function unrecordedBecause(view: View): ReasonOf<'no_leader_record' | 'not_taken_over'> | null {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || hasLeaderRecord(view)) return null;
  const rivals = membersToCompareWith(view, look);
  if (rivals === null) {
    const sender = ownUpstream(view) === null ? senderOf(look) : null;
    if (sender === null) return { code: 'no_leader_record', members: [] };
    return { code: 'not_taken_over', source: `${sender.host}:${sender.port}` };
  }
  const members = mayHaveNewerData(view, look, rivals);
  return members.length === 0 ? null : { code: 'no_leader_record', members };
}

/**
 * Why a running primary does not take the key yet; null = it does. Heirs that are not in this Consul may be in the one that granted
 * its lease, and elect a successor when that ends. In a pause they do not. Only the session of that lease shows that this is the
 * same Consul: another one would refuse it.
 */
export function heirsAwaitedBecause(view: View): ReasonOf<'heirs_absent'> | null {
  const { guard, data } = view.memory.lead;
  const lastRun = lastRunAsPrimary(data);
  if (lastRun === undefined) return null;
  const isSameConsul = guard?.session === sessionId(view.session);
  if (isSameConsul || hasLeaderRecord(view)) return null;
  if (isPaused(view) || isManualFailover(view)) return null;
  // A later timeline means a promotion after the heirs were recorded, so the list is not about this primary.
  const isOnLaterTimeline = (answeringServer(view.local)?.timeline ?? 0) > lastRun.timeline;
  if (isOnLaterTimeline) return null;
  const absent = lastRun.heirs.filter((name) => view.consul.keys?.members.get(name)?.session == null);
  return absent.length === 0 ? null : { code: 'heirs_absent', members: absent };
}

/** The timeline and the heirs that were recorded when this data last ran as the primary; undefined = there is no such record. */
function lastRunAsPrimary({ recordedLed, writtenUnder }: DataMemory): Led | undefined {
  if (recordedLed !== undefined) return recordedLed;
  // A record that came with a copy of the data is about the server that it was copied from.
  return writtenUnder?.isCopied === true ? undefined : writtenUnder?.led;
}

/** The members that could have commits that this standby lacks; null = that is unknown, so no comparison can let it lead. */
function membersToCompareWith(view: View, look: ServerLook): readonly string[] | null {
  // The server that it streams from is running, and may be a primary.
  if (look.receiver?.status === 'streaming') return null;
  return possibleSuccessors(view.memory.lead.data, look) ?? rememberedInStrictMode(view, look);
}

/** The members that may have been promoted after this data ran as the primary; null = it is not known to have run as one last. */
function possibleSuccessors(data: DataMemory, { timeline }: ServerLook): readonly string[] | null {
  const lastRun = lastRunAsPrimary(data);
  // Data that has followed a successor is on a later timeline.
  if (lastRun !== undefined) return lastRun.timeline === timeline ? lastRun.heirs : null;
  // No other server can have the data of a cluster that initdb created here and that has never had a leader.
  const isFreshFromInitdb = data.isUnled;
  // No election can have replaced a primary that slotkeeper has never managed, and that it found stopped.
  const wasNeverManaged = data.writtenUnder === null && data.ledUnder === null;
  const isAdoptedPrimary = wasNeverManaged && data.wasStoppedPrimary === true;
  return isFreshFromInitdb || isAdoptedPrimary ? [] : null;
}

/**
 * The other members that this running agent remembers; null = its memory does not help. It may have been cut off, and have missed
 * changes of the key `sync` and of the mode. So the former leader must be heard too, and no standby may have lost its data.
 */
function rememberedInStrictMode(view: View, look: ServerLook): readonly string[] | null {
  const formerKeys = view.memory.lead.lastRecord?.keys;
  const config = configOf(view);
  if (formerKeys === undefined || config?.lead.synchronousModeStrict !== true) return null;
  const synchrony = synchronyIn(formerKeys, config);
  if (!('standbys' in synchrony) || synchrony.standbys.length === 0) return null;
  const { leader } = synchrony;
  const roster = formerKeys.roster?.value?.keys() ?? [];
  const members = new Set([...formerKeys.members.keys(), ...roster, ...synchrony.standbys, leader]);
  const standbys = [...members].filter((member) => member !== leader);
  if (standbys.some((standby) => isShownToHaveLostData(view, look, formerKeys, standby))) return null;
  // A leader without data is not waited for: its standbys have every commit that it has lost.
  if (reportsNoData(view.consul.keys, leader)) members.delete(leader);
  members.delete(view.self.name);
  return [...members];
}

/**
 * Whether the member is shown to lack commits that it had: its data directory is empty, or it has another identifier or less WAL
 * than `formerKeys` list for it. False if nothing shows that, also if the member reports nothing.
 */
function isShownToHaveLostData(view: View, look: ServerLook, formerKeys: ClusterKeys, member: string): boolean {
  if (reportsNoData(view.consul.keys, member)) return true;
  const extras = view.consul.keys?.members.get(member)?.value?.extras;
  const isSelf = member === view.self.name;
  const id = isSelf ? look.dataId : extras?.dataId;
  const position = isSelf ? furthestOf(look) : extras?.bid?.position;
  return replacedBecause(formerKeys, member, { id: id ?? null, position: position ?? null }) !== null;
}

function reportsNoData(keys: ClusterKeys | null, member: string): boolean {
  return keys?.members.get(member)?.value?.extras?.bid?.unfitCode === 'no_data';
}

/**
 * The rivals that have not reported where their WAL ends, and any member that reports more WAL; sorted. One that has lost its data
 * proves nothing: it may have led, with standbys that this data has never heard of.
 */
function mayHaveNewerData(view: View, look: ServerLook, rivals: readonly string[]): readonly string[] {
  // If the end of its own WAL is unknown, every member with WAL on this timeline counts as ahead.
  const own: WalEnd = { timeline: look.timeline, position: furthestOf(look) ?? 0n };
  const mayBeAhead = new Set(rivals);
  for (const [name, { session, value }] of view.consul.keys?.members ?? []) {
    if (name === view.self.name || session === null || value?.extras == null) continue;
    const { bid, systemIdentifier } = value.extras;
    const isOfOtherCluster = (systemIdentifier ?? look.systemIdentifier) !== look.systemIdentifier;
    if (isOfOtherCluster) continue;
    const end = walEndInRace(value);
    const isProvenNotAhead = end !== null && end.position > 0n && compareData(end, own) <= 0;
    if (isProvenNotAhead) mayBeAhead.delete(name);
    else if (bid !== null && compareData(bid, own) > 0) mayBeAhead.add(name);
  }
  return [...mayBeAhead].sort();
}
