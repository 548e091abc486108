import type { Ledger } from '../../domain/local.ts';
import { snapshotFileName } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import { invalidationOf, type LogicalSlot, type Verdict } from '../../domain/slot.ts';
import { isOtherIdentity } from './first-positions.ts';

/**
 * Why decoding from this slot may lose changes (FACTS 2); null = it is known to lose none. It may become consistent too late, or
 * from a snapshot that does not match its restart position. A slot that PostgreSQL synchronised is no proof. PostgreSQL also
 * makes it persistent when another slot's snapshot, later than the restart position, made decoding consistent. Transactions that
 * began between the two are lost (seen on 17 and 18).
 */
export function undecodableBecause(ledger: Ledger | null, slot: LogicalSlot): Reason | null {
  const known = ledger?.slots.get(slot.name);
  // The ledger is read after the first poll, and describes a slot that was replaced meanwhile until the next one.
  if (ledger === null || isOtherIdentity(known?.identity ?? null, slot.identity)) return { code: 'agent_started' };
  if (slot.mappings?.kind === 'checking') return { code: 'mappings_unchecked' };
  if (slot.mappings?.kind === 'failed') return { code: 'mappings_missing', message: slot.mappings.why };
  // The ledger says `decodable` once the slot has its snapshot, has moved its restart position, or starts where no transaction ran.
  if (known?.decodable !== true) return missingSnapshot(slot);
  return hasLostSnapshot(ledger, slot) ? missingSnapshot(slot) : null;
}

/** Decoding does not fail without the snapshot, so no advance would show its loss. */
export function hasLostSnapshot(ledger: Ledger | null, slot: LogicalSlot): boolean {
  const isNeeded = slot.snapshotOnDisk === false && slot.startsWithoutSnapshot !== true;
  return isNeeded && ledger?.slots.get(slot.name)?.usesSnapshot === true;
}

export function missingSnapshot({ restartLsn }: LogicalSlot): Reason {
  return { code: 'snapshot_missing', snapshot: restartLsn === null ? 'of its start' : snapshotFileName(restartLsn) };
}

/** The verdict on a copy that can never decode again; null = it is not known to be lost. */
export function lossOf(copy: LogicalSlot): Verdict | null {
  const by = invalidationOf(copy);
  if (by !== null) return { kind: 'lost', reason: { code: 'invalidated', on: 'here', by } };
  return copy.walOnDisk === false
    ? { kind: 'lost', reason: { code: 'wal_missing', restartLsn: copy.restartLsn } }
    : null;
}
