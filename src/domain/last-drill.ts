import { type DrillResult, isFailed, type SlotDrill } from './drill.ts';
import type { Lsn } from './lsn.ts';

/** The outcomes of a drill that say something about a copy. A slot that could not be checked keeps its earlier result. */
export const conclusiveOutcomes = ['identical', 'different', 'not_usable'] as const;

/** The last drill of a copy, as its member publishes it. */
export interface LastDrill {
  readonly outcome: (typeof conclusiveOutcomes)[number];
  /** When it began, by the standby's clock. */
  readonly atWallMs: number;
  /** How many transactions were compared and found equal. */
  readonly transactions: number;
}

/** Which copy of which slot was drilled. A null is unknown, and matches everything. */
export interface DrilledCopy {
  /** `LogicalSlot.identity`, which changes when the copy is replaced or the data is rebuilt. */
  readonly identity: string | null;
  /** Of the slot on the primary. Native synchronization can keep a copy when that slot is recreated. */
  readonly incarnation: Lsn | null;
}

/** The last drill of a copy, as the standby stores it. */
export interface DrillRecord extends LastDrill, DrilledCopy, Pick<SlotDrill, 'damagedBefore'> {
  /** The first difference or PostgreSQL's error; null = `identical`. */
  readonly reason: string | null;
  /** The output plugin that decoded; null = the drill did not get so far. */
  readonly plugin: string | null;
  /** How much WAL the drill was allowed to decode. */
  readonly maxWalBytes: number;
}

/** The records of a standby by slot name, or why they cannot be read. */
export type DrillRecords =
  | { readonly kind: 'read'; readonly slots: ReadonlyMap<string, DrillRecord> }
  | { readonly kind: 'unreadable'; readonly why: string };

export function isSameCopy(a: DrilledCopy, b: DrilledCopy): boolean {
  const matches = <T>(one: T | null, other: T | null): boolean => one === null || other === null || one === other;
  return matches(a.identity, b.identity) && matches(a.incarnation, b.incarnation);
}

/** Release 0.3.0 also stored two states of the standby as failures. They do not count: the verdict reports each while it lasts. */
export function isOfPastState({ reason }: DrillRecord): boolean {
  return /^(the copy on this standby is not complete yet|the server's user lacks a permission)/.test(reason ?? '');
}

export interface Recording {
  readonly records: ReadonlyMap<string, DrillRecord>;
  /** The slots whose records are new, or were removed. */
  readonly recorded: readonly string[];
  /** The slots that have failed for a cause that can end by itself or be fixed, which a record would outlast. */
  readonly unstored: readonly string[];
  /** The slots that keep an earlier failure although they have passed, each with the reason. */
  readonly kept: ReadonlyMap<string, string>;
}

export interface FinishedDrill {
  readonly result: Pick<DrillResult, 'startedAtWallMs' | 'slots'>;
  readonly maxWalBytes: number;
  /** The copies that existed from its start to its end. */
  readonly copies: ReadonlyMap<string, DrilledCopy>;
  /** The slots whose copies were `ready` when it began, apart from earlier drills. */
  readonly ready: ReadonlySet<string>;
}

/** Every verdict is in the member key, whose size Consul limits. */
const longestReason = 240;

/**
 * The records after a drill. A record outlasts its cause, so a failure is stored only if it refutes `ready`, or is damage that
 * stays. A copy that was not ready is expected to fail, and its verdict already says why. A failure gives way only to a drill
 * that would have found it again. `atStart`: the records when the drill began.
 */
export function recordsAfter(
  { atStart, stored }: Readonly<Record<'atStart' | 'stored', ReadonlyMap<string, DrillRecord>>>,
  { result, maxWalBytes, copies, ready }: FinishedDrill,
): Recording {
  const records = new Map(stored);
  const recorded: string[] = [];
  const unstored: string[] = [];
  const kept = new Map<string, string>();
  for (const found of result.slots) {
    const { slot, outcome, transactions, plugin, reason, isOfState = false, damagedBefore } = found;
    const [copy, earlier] = [copies.get(slot), stored.get(slot)];
    if (outcome === 'not_checked' || copy === undefined) continue;
    if (isFailed(found) && damagedBefore === undefined && (isOfState || !ready.has(slot))) {
      unstored.push(slot);
      if (earlier?.outcome === 'identical' && records.delete(slot)) recorded.push(slot);
      continue;
    }
    if (
      outcome === 'identical' &&
      earlier !== undefined &&
      isFailed(earlier) &&
      !isOfPastState(earlier) &&
      isSameCopy(earlier, copy)
    ) {
      const isLater = earlier.atWallMs !== atStart.get(slot)?.atWallMs;
      const why = isLater ? 'another drill found it meanwhile; drill again' : missedBy(found, maxWalBytes, earlier);
      if (why !== null) {
        kept.set(slot, why);
        continue;
      }
    }
    const cut = reason !== null && reason.length > longestReason ? `${reason.slice(0, longestReason)}...` : reason;
    const atWallMs = Math.round(result.startedAtWallMs);
    const damage = damagedBefore === undefined ? {} : { damagedBefore };
    records.set(slot, { ...copy, ...damage, outcome, atWallMs, transactions, reason: cut, plugin, maxWalBytes });
    recorded.push(slot);
  }
  return { records, recorded, unstored, kept };
}

/** Why a drill that has passed could have missed an earlier failure; null = it could not. */
function missedBy({ plugin, skippedBytes }: SlotDrill, maxWalBytes: number, failure: DrillRecord): string | null {
  if (failure.plugin === 'pgoutput' && plugin !== 'pgoutput')
    return "it was found with pgoutput, and this drill did not know the slot's publications; declare them, and drill again";
  if (skippedBytes > 0 && maxWalBytes < failure.maxWalBytes)
    return `it may be in the WAL that this drill left out; drill again with --max-wal ${Math.ceil(failure.maxWalBytes / 2 ** 20)}MB`;
  return null;
}
