import type { Status } from '../../domain/cluster.ts';
import { type DrillRecord, isOfPastState, isSameCopy } from '../../domain/last-drill.ts';
import { hasReached } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot, SlotVerdict } from '../../domain/slot.ts';
import { findSlot } from '../../turn/select.ts';

/** The verdict with the last drill of the copy that it is about. A failed drill overrides `ready`, and no other verdict (S2). */
export function withLastDrill(found: SlotVerdict, look: ServerLook, status: Status | null): SlotVerdict {
  const copy = findSlot(look, found.slot);
  if (copy?.type !== 'logical') return found;
  const reason = found.verdict.kind === 'ready' ? drillFailureOf(copy, look, status) : null;
  const judged: SlotVerdict = reason === null ? found : { ...found, verdict: { kind: 'not_ready', reason } };
  const record = recordOf(copy, look, status);
  if (record === null) return judged;
  const { outcome, atWallMs, transactions } = record;
  return { ...judged, drill: { outcome, atWallMs, transactions } };
}

/** Null = this copy has passed its last drill, or has had none. Records that cannot be read may contain a failure. */
export function drillFailureOf(copy: LogicalSlot, look: ServerLook, status: Status | null): Reason | null {
  // Without an identity, the whole data directory is closed to this process, as it is to another user's `doctor`.
  if (look.drills?.kind === 'unreadable')
    return copy.identity === null ? null : { code: 'drill_failed', outcome: 'unknown', message: look.drills.why };
  const record = recordOf(copy, look, status);
  if (record === null || record.outcome === 'identical') return null;
  return { code: 'drill_failed', outcome: record.outcome, message: record.reason ?? '' };
}

/** A record of damaged WAL ends when the copy no longer needs that WAL. */
function recordOf(
  { name, identity, restartLsn }: LogicalSlot,
  { drills }: ServerLook,
  status: Status | null,
): DrillRecord | null {
  const record = drills?.kind === 'read' ? drills.slots.get(name) : undefined;
  if (record === undefined || isOfPastState(record)) return null;
  const isPastDamage = record.damagedBefore !== undefined && hasReached(restartLsn, record.damagedBefore);
  if (isPastDamage) return null;
  const incarnation = status?.extras?.logical.get(name)?.incarnation ?? null;
  return isSameCopy(record, { identity, incarnation }) ? record : null;
}
