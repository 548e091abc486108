// How much of the primary's WAL a standby has.

import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';
import { type Lsn, maxKnownLsn } from '../domain/lsn.ts';
import { configIn } from './config.ts';
import { furthestInKey } from './member-position.ts';
import { currentStatus, flushedThrough, promotesItself } from './members.ts';
import { memberSlotIn } from './names.ts';
import { lagInElection } from './patroni-election.ts';
import { isSlotUnused, replicationStateIn, silentStandbysIn } from './silent-standbys.ts';
import { withinStreamLag } from './standby-lag.ts';
import { isSyncStandby } from './sync.ts';

/** If a copy is further behind than this, its consumer gets much more than its last changes again. */
export const muchBytes = 16n * 1024n * 1024n;

/** The position assumed for a standby that streams: when the leader dies, it has all WAL up to the last moment. */
export const everything = (1n << 64n) - 1n;

/**
 * How much WAL this standby lacks; null = not known, or only what is in transit. Its upstream's measurement decides, because
 * that has both positions from the same moment.
 */
export function lackingOn(keys: ClusterKeys, name: string): bigint | null {
  const status = currentStatus(keys);
  const member = keys.members.get(name)?.value ?? null;
  if (status === null || member === null) return null;
  const lead = configIn(keys)?.lead;
  const received = receivedBy(keys, name, member);
  const lacks = withinStreamLag(keys, name, lagInElection(keys, status, received));
  const unconfirmed = silentStandbysIn(keys).get(name);
  if (unconfirmed !== undefined && !isSyncStandby(keys, name)) return lacks > unconfirmed ? lacks : unconfirmed;
  // Commits that a synchronous standby lacks were never acknowledged. A standby that lacks more than is allowed does not take
  // over.
  const most =
    promotesItself(keys) && lead !== undefined
      ? BigInt(lead.synchronousMode ? 0 : lead.maximumLagOnFailoverBytes)
      : lacks;
  const lost = lacks < most ? lacks : most;
  return lost > muchBytes ? lost : null;
}

/** How far this standby has received, by its own key or by its slot on the primary. */
export function receivedBy(keys: ClusterKeys, name: string, member: Member): Lsn {
  const slot = member.extras?.primarySlotName ?? memberSlotIn(keys, name);
  const flushed = member.extras?.upstream === leaderName(keys) ? flushedThrough(keys, slot) : 0n;
  const published = currentStatus(keys)?.slots.get(slot);
  return maxKnownLsn(furthestInKey(member), flushed, published);
}

/** The position with which this standby would enter a failover that begins now. */
export function positionInFailover(keys: ClusterKeys, name: string, member: Member): Lsn {
  const streams = replicationStateIn(keys, name) === 'streaming' && !isSlotUnused(keys, member);
  return streams && lackingOn(keys, name) === null ? everything : furthestInKey(member);
}
