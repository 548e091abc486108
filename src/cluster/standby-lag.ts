// How far a standby is behind the leader. Every report reads it from here.
//
// The obvious way is to subtract the position in the standby's key from the leader's. But the two are written up to `loop_wait`
// apart, so a standby without any lag appears to lack all WAL that the primary writes in that time.
//
// So two positions are subtracted only if one poll has read both:
//
// - What a standby has not received is the end of its upstream's WAL minus the position of its slot there, which is what it
//   has flushed. In a cascade, the links add up.
// - What it has not replayed is that, plus the difference between its own two positions.
//
// The upstream keeps writing its key while a standby stalls, so that lag grows. A standby without an active slot has no such
// measurement, and its own position is compared with the leader's. That is exact if it receives nothing, and otherwise too high.

import { type ClusterKeys, leaderName, type Member, type PhysicalSlotReport } from '../domain/cluster.ts';
import { type Lsn, maxLsn } from '../domain/lsn.ts';
import { driftBytes } from '../domain/status-pace.ts';
import { furthestInKey } from './member-position.ts';
import { currentStatus } from './members.ts';
import { memberSlotIn } from './names.ts';

/** Bytes of the leader's WAL; null = unknown. */
export interface StandbyLag {
  /** Not received. */
  readonly receive: bigint | null;
  /** Not replayed. */
  readonly replay: bigint | null;
  /** Neither received nor replayed. This is Patroni's `lag`. */
  readonly furthest: bigint | null;
}

/** What one poll of a server has read. */
interface Poll {
  readonly end: Lsn;
  readonly physical: ReadonlyMap<string, PhysicalSlotReport>;
}

export function standbyLagIn(keys: ClusterKeys, name: string): StandbyLag {
  const member = keys.members.get(name)?.value ?? null;
  if (member === null) return { receive: null, replay: null, furthest: null };
  const { receiveLsn, replayLsn, xlogLocation } = member;
  const streamed = streamLagIn(keys, name);
  if (streamed === null || xlogLocation === null) {
    const end = keys.status?.value?.optime ?? keys.optimeLeader?.value ?? null;
    return {
      receive: distance(receiveLsn, end),
      replay: distance(replayLsn, end),
      furthest: distance(xlogLocation, end),
    };
  }
  const unreplayed = distance(replayLsn, furthestInKey(member));
  return {
    receive: receiveLsn === null ? null : streamed,
    replay: unreplayed === null ? null : streamed + unreplayed,
    furthest: streamed,
  };
}

/** The bytes of the leader's WAL that this member has not received, as its upstreams have measured it; null = one of them has not. */
export function streamLagIn(keys: ClusterKeys, name: string): bigint | null {
  const leader = leaderName(keys);
  if (leader === null) return null;
  const visited = new Set<string>();
  let total = 0n;
  let downstream = name;
  while (downstream !== leader) {
    const member = keys.members.get(downstream)?.value ?? null;
    if (member === null || visited.has(downstream)) return null;
    visited.add(downstream);
    // A Patroni does not publish its upstream.
    const upstream = member.extras === null ? (member.tags.replicatefrom ?? leader) : member.extras.upstream;
    if (upstream === null) return null;
    const slot = member.extras === null ? memberSlotIn(keys, downstream) : member.extras.primarySlotName;
    const lag = linkLag(lastPollOf(keys, upstream), slot, member);
    if (lag === null) return null;
    total += lag;
    downstream = upstream;
  }
  return total;
}

/** The lower of `estimate` and the measured lag, for an estimate from a position that may be older than the leader's. */
export function withinStreamLag(keys: ClusterKeys, name: string, estimate: bigint): bigint {
  const measured = streamLagIn(keys, name);
  return measured !== null && measured < estimate ? measured : estimate;
}

function linkLag(poll: Poll | null, slot: string | null, member: Member): bigint | null {
  const report = slot === null ? undefined : poll?.physical.get(slot);
  if (poll === null || report?.active !== true) return null;
  const lag = distance(report.restartLsn, poll.end);
  // No key is written again for so few bytes, so a record that was in transit would stay in the lag of an idle cluster.
  const hasArrived = lag !== null && lag < driftBytes && furthestInKey(member) >= poll.end;
  return hasArrived ? 0n : lag;
}

/** The newest poll that this member has published; null = it has none, or its agent no longer polls. */
function lastPollOf(keys: ClusterKeys, name: string): Poll | null {
  const key = keys.members.get(name);
  if (key?.session == null || key.value?.extras == null) return null;
  const { state, xlogLocation, extras } = key.value;
  // Without a login, a leader still advances `optime`, but not the positions of the slots.
  if (state !== 'running' || extras.problems.includes('login_refused')) return null;
  const status = name === leaderName(keys) ? currentStatus(keys) : null;
  if (status?.extras != null && (keys.status?.modifyIndex ?? 0) >= key.modifyIndex)
    return { end: status.optime, physical: status.extras.physical };
  return xlogLocation === null ? null : { end: xlogLocation, physical: extras.physical };
}

function distance(position: Lsn | null, end: Lsn | null): bigint | null {
  return position === null || end === null ? null : maxLsn(end, position) - position;
}
