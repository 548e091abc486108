import type { Lsn } from '../../domain/lsn.ts';
import type { PublicationGap } from '../../domain/publications.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import type { PublicationList } from '../sql/publications.ts';

/** A period in which a slot's publications are missing. */
interface Absence {
  /** Empty = the database has no publication at all. */
  readonly names: readonly string[];
  /** Whether an earlier check saw them. Otherwise the slot may merely be older than they are. */
  readonly isDropped: boolean;
  readonly from: Lsn;
  /** Transactions from this one on began after the first check that missed them. */
  readonly nextXid: Xid;
  /** Whether the consumer has confirmed a position in this period. */
  readonly isPassed: boolean;
}

/** What the checks of one slot have shown so far, on a server whose pgoutput skips missing publications. */
export interface Absences {
  /** The publications that the last check saw, and the end of the WAL before it. Null = the slot was not checked yet. */
  readonly last: { readonly names: readonly string[]; readonly at: Lsn } | null;
  readonly open: Absence | null;
  readonly gaps: readonly PublicationGap[];
}

export const noAbsences: Absences = { last: null, open: null, gaps: [] };

/** Gaps stay here because the watch does not learn when they are recorded. */
const keptGaps = 10;

/**
 * Adds one check. `slot` and `currentLsn` must have been read before `list`, so that a consumer that creates its publication and
 * then begins to read is not taken for one that read without it.
 */
export function absencesAfter(
  before: Absences,
  slot: LogicalSlot,
  declared: readonly string[],
  currentLsn: Lsn,
  list: PublicationList,
): Absences {
  const position = slot.confirmedFlushLsn;
  if (position === null) return before;
  const last = { names: list.existing.map(({ name }) => name), at: currentLsn };
  const missing = declared.filter((name) => !last.names.includes(name));
  if (missing.length === 0 && last.names.length > 0) {
    const gap = before.open === null ? null : gapOf(before.open, list);
    return { last, open: null, gaps: gap === null ? before.gaps : [...before.gaps, gap].slice(-keptGaps) };
  }
  const seen = before.last?.names ?? [];
  const dropped = last.names.length === 0 ? seen : missing.filter((name) => seen.includes(name));
  const isDropped = dropped.length > 0;
  const from = isDropped ? (before.last?.at ?? position) : position;
  const { open: known } = before;
  // A drop replaces a period that has cost nothing so far.
  const isNew = known === null || (isDropped && !known.isDropped && !known.isPassed);
  const open = isNew ? { names: missing, isDropped, from, nextXid: list.nextXid, isPassed: false } : known;
  const isEmpty = last.names.length === 0 || open.names.length === 0;
  const names = isEmpty ? [] : [...new Set([...open.names, ...missing])];
  // The agent itself advances slots that have no consumer yet.
  const isPassed = open.isPassed || (position > open.from && (open.isDropped || slot.active));
  return { last, open: { ...open, names, isPassed }, gaps: before.gaps };
}

/** What a period that has ended has cost; null = there is no evidence of a loss. */
function gapOf({ names, isDropped, from, nextXid, isPassed }: Absence, list: PublicationList): PublicationGap | null {
  const created = list.existing.filter(({ name }) => names.length === 0 || names.includes(name));
  // The declaration was corrected instead, so the consumer may never have asked for them.
  if (created.length === 0) return null;
  // pgoutput reads the catalog as of each change, so a consumer that was away skips these transactions later.
  const isWritten = isDropped && created.every(({ xmin }) => xidPrecedes(nextXid, xmin));
  if (!isPassed && !isWritten) return null;
  const publications = names.length === 0 ? [] : created.map(({ name }) => name);
  return { from, to: list.walEnd, publications, isStartKnown: isDropped };
}
