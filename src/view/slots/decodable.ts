import type { Ledger } from '../../domain/local.ts';
import { snapshotFileName } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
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
  if (known?.decodable === true) return null;
  const snapshot = slot.restartLsn === null ? 'of its start' : snapshotFileName(slot.restartLsn);
  // A slot that starts where no transaction ran needs no snapshot; the ledger then says `decodable`.
  return { code: 'snapshot_missing', snapshot };
}
