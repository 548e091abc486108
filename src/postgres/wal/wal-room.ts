import { sizeText } from '../../base/size.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { sparedBytes } from '../files/free-space.ts';
import type { HeldWal } from '../sql/upgrade-facts.ts';

/** Why a server's WAL cannot be moved past a position; null = it can. Slots keep all of that WAL until their consumers have read it. */
export function onwardObstacle({ end, oldest, keepBytes }: HeldWal, beyond: Lsn, freeBytes: number): string | null {
  const needed = Number(beyond - end);
  if (needed > 0 && needed > freeBytes - sparedBytes)
    return `its WAL must advance by ${sizeText(needed)}, and ${sizeText(freeBytes)} are free. Make room where its pg_wal is`;
  const held = oldest === null ? 0 : Number(beyond - oldest);
  // The other half is for the WAL that is written until the consumers have connected.
  if (keepBytes === null || held <= keepBytes / 2) return null;
  return (
    `its slots have to hold ${sizeText(held)} of WAL, and would be lost by max_slot_wal_keep_size = ${sizeText(keepBytes)}. ` +
    'Write max_slot_wal_keep_size = -1 at the end of postgresql.auto.conf in its data directory, until consumers have caught up'
  );
}
