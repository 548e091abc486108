import type { SlotDrill } from '../../../domain/drill.ts';
import type { DrilledSlot } from './drill-facts.ts';
import { type DrillLimit, StandbyFailure } from './limit.ts';
import type { DrillRequest } from './request.ts';

const nothingCompared = { transactions: 0, range: null, skippedBytes: 0, plugin: null } as const;

export function notChecked(slot: string, { message, remedy }: DrillLimit): SlotDrill {
  return { slot, outcome: 'not_checked', ...nothingCompared, reason: message, remedy };
}

export function notUsable(slot: string, reason: string, remedy: string): SlotDrill {
  return { slot, outcome: 'not_usable', ...nothingCompared, reason, remedy };
}

/** For a cause that is a state of the standby. */
export function notUsableNow(slot: string, reason: string, remedy: string): SlotDrill {
  return { ...notUsable(slot, reason, remedy), isOfState: true };
}

/** For a slot whose rehearsal has ended early. */
export function stoppedBy(slot: string, limit: DrillLimit): SlotDrill {
  return limit instanceof StandbyFailure ? notUsableNow(slot, limit.message, limit.remedy) : notChecked(slot, limit);
}

/** The remedy for a damaged slot. After a promotion, the statement must not drop what is then the consumer's slot. */
export function replaceCopy({ knownCopies }: Pick<DrillRequest, 'knownCopies'>, slot: string): string {
  return knownCopies.has(slot)
    ? `run SELECT pg_drop_replication_slot('${slot}') WHERE pg_is_in_recovery() on this standby, and drill again when the new copy is ready; for the method native, see slotkeeper explain drill_failed`
    : 'run slotkeeper slots, and find out who created the slot on this standby: a consumer may use it as its own';
}

/** What is wrong with the standby's copy before any promotion; null = nothing. */
export function flawOf(request: DrillRequest, original: DrilledSlot, copy: DrilledSlot | undefined): SlotDrill | null {
  const { name } = original;
  const askAgent = 'run slotkeeper slots to see why';
  if (copy === undefined) return notUsableNow(name, 'this standby has no copy of the slot', askAgent);
  if (copy.temporary || copy.confirmedLsn === null)
    return notUsableNow(name, 'the copy on this standby is not complete yet, and a promotion would drop it', askAgent);
  if (copy.invalidation !== null)
    return notUsableNow(name, `PostgreSQL has invalidated the copy on this standby (${copy.invalidation})`, askAgent);
  if (kindOf(copy) === kindOf(original)) return null;
  const reason = `the copy is a slot for ${kindOf(copy)}, but the primary's is for ${kindOf(original)}`;
  return { ...notUsableNow(name, reason, replaceCopy(request, name)), outcome: 'different' };
}

function kindOf({ plugin, database, twoPhase }: DrilledSlot): string {
  return `${plugin} in ${database}${twoPhase ? ' with two_phase' : ''}`;
}
