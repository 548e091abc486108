import type { Lsn } from '../../../domain/lsn.ts';
import type { PublicationGap } from '../../../domain/publications.ts';
import type { LogicalSlot } from '../../../domain/slot.ts';
import type { PublicationList } from '../../../postgres/sql/publications.ts';

/** A period in which a slot's publications are missing. */
interface Absence {
  /** Empty = the database has no publication at all. */
  readonly names: readonly string[];
  /** Those that an earlier check saw. Empty = the slot may merely be older than they are. */
  readonly dropped: readonly string[];
  readonly from: Lsn;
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
  const { open: known } = before;
  // Without a declaration any publication will do, but after a drop it must be one of those that the consumer could have used.
  const wanted = declared.length === 0 && known !== null && known.dropped.length > 0 ? known.dropped : last.names;
  if (missing.length === 0 && wanted.some((name) => last.names.includes(name))) {
    const gap = known === null ? null : gapOf(known, list);
    return { last, open: null, gaps: gap === null ? before.gaps : [...before.gaps, gap].slice(-keptGaps) };
  }
  const seen = before.last?.names ?? [];
  const dropped = last.names.length === 0 ? seen : missing.filter((name) => seen.includes(name));
  const from = dropped.length > 0 ? (before.last?.at ?? position) : position;
  // A drop replaces a period that has cost nothing so far.
  const isNew = known === null || (dropped.length > 0 && known.dropped.length === 0 && !known.isPassed);
  const open = isNew ? { names: missing, dropped, from, isPassed: false } : known;
  const isEmpty = last.names.length === 0 || open.names.length === 0;
  const names = isEmpty ? [] : [...new Set([...open.names, ...missing])];
  // The agent itself advances slots that have no consumer yet.
  const isPassed = open.isPassed || (position > open.from && slot.active);
  return { last, open: { ...open, names, isPassed }, gaps: before.gaps };
}

/** What a period that has ended has cost; null = there is no evidence of a loss. */
function gapOf({ names, dropped, from, isPassed }: Absence, list: PublicationList): PublicationGap | null {
  const created = list.existing.filter(({ name }) => names.length === 0 || names.includes(name));
  // The declaration was corrected instead, so the consumer may never have asked for them.
  if (created.length === 0) return null;
  // pgoutput reads the catalog as of each change, so after a drop even a consumer that was away skips that period later.
  if (!isPassed && dropped.length === 0) return null;
  const publications = names.length === 0 ? [] : created.map(({ name }) => name);
  return { from, to: list.walEnd, publications, isStartKnown: dropped.length > 0 };
}
