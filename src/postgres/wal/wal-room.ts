import { sizeText } from '../../base/size.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { sparedBytes } from '../files/free-space.ts';
import type { HeldWal } from '../sql/upgrade-facts.ts';

/** Why a server's WAL cannot be moved past a position; null = it can. Slots keep all of that WAL until their consumers have read it. */
export function onwardObstacle({ end, oldest, keepBytes }: HeldWal, beyond: Lsn, freeBytes: number): string | null {
  const needed = Number(beyond - end);
  if (needed > 0 && needed > freeBytes - sparedBytes)
    return `its WAL must advance by ${sizeText(needed)}, but only ${sizeText(freeBytes)} are free. Free disk space for pg_wal`;
  const held = oldest === null ? 0 : Number(beyond - oldest);
  // The other half is for the WAL that is written until the consumers have connected.
  if (keepBytes === null || held <= keepBytes / 2) return null;
  return (
    `its slots must retain ${sizeText(held)} of WAL, and max_slot_wal_keep_size = ${sizeText(keepBytes)} would invalidate them. ` +
    'Append max_slot_wal_keep_size = -1 to postgresql.auto.conf in its data directory, and keep it until consumers have caught up'
  );
}
