// What `slots/` may know of the memory of `ha: manage`. A fact that is unknown is null or empty, so no caller asks for the mode.

import type { TermOnDisk } from '../domain/disk.ts';
import type { RemoteLine } from '../domain/lead.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { RemoteSlotsMemory, RemoteStandby } from '../domain/remote-slots.ts';
import type { Memory } from './view.ts';

/** The physical slots that are kept for the other members, and when each member was last present. */
export function keptMemberSlots({ lead }: Memory): ReadonlyMap<string, number> {
  return lead.memberSlots;
}

/** Leader: the standbys that the key `sync` may list by now, because a write to it is still open. */
export function standbysInOpenSyncWrite({ lead }: Memory): readonly string[] {
  return lead.syncAttempted?.standbys ?? [];
}

/** The last term in which the data may have been written, as read from disk; null = none, or this run has recorded a later one. */
export function termOnDisk({ lead }: Memory): TermOnDisk | null {
  return lead.data.writtenUnder;
}

/** Leader in failsafe mode: the end of the WAL that a member had received when it agreed; null = it did not say. */
export function failsafePositionOf({ lead }: Memory, member: string): Lsn | null {
  return lead.failsafe.agreement?.positions.get(member) ?? null;
}

/** How far the consumers of a leader without Consul may have read, by its failsafe requests; null = none said so. */
export function failsafeCeiling({ lead }: Memory): Lsn | null {
  return lead.failsafe.ceiling;
}

/** The leader that reported `failsafeCeiling`. */
export function failsafeCeilingAuthor({ lead }: Memory): string | null {
  return lead.failsafe.ceilingOf;
}

/** Standby cluster: the remote server's last answer as a primary, with its slots; null = none yet. */
export function remotePrimaryAnswer({ lead }: Memory): RemoteSlotsMemory | null {
  return lead.data.remoteSlots;
}

/** Standby cluster: the remote server's answers since it became a standby; null = its last answer was not that of a standby. */
export function remoteStandbyAnswer({ lead }: Memory): RemoteStandby | null {
  return lead.data.remoteStandby;
}

/** Standby cluster: the remote primary's timeline history; empty = it has none, or it was not read yet. */
export function remoteTimelineSwitches({ lead }: Memory): RemoteLine['switches'] {
  return lead.data.remoteLine?.line.switches ?? [];
}
