import type { SlotHistoryEntry } from '../domain/cluster.ts';
import { isProved } from '../domain/loss.ts';
import { minLsn } from '../domain/lsn.ts';
import { type Gap, isOnLastCopy } from '../domain/slot.ts';

/** A gap, and the entry that first recorded it. */
interface Loss {
  gap: Gap;
  readonly entry: SlotHistoryEntry;
}

/**
 * The history as people read it, with each loss once. The key only grows: it gets a further record of a loss when its start is
 * known better, and when the slot is recreated, which ends it. Such records are merged into the first. A loss is left out once a
 * standby with a usable copy of that slot has been promoted.
 */
export function withEachLossOnce(entries: readonly SlotHistoryEntry[]): readonly SlotHistoryEntry[] {
  const latest = new Map<string, Loss>();
  const isFirstRecord = (loss: Loss): boolean => {
    const known = latest.get(loss.gap.slot);
    const isKnown = known !== undefined && isSameLoss(known, loss);
    if (isKnown) known.gap = merged(known.gap, loss.gap);
    else latest.set(loss.gap.slot, loss);
    return !isKnown;
  };
  const recovered = new Set<Loss>();
  const noteRecoveries = ({ slots }: SlotHistoryEntry): void => {
    for (const { slot } of slots.filter(isOnLastCopy)) {
      const loss = latest.get(slot);
      if (loss?.gap.to !== null) continue;
      recovered.add(loss);
      latest.delete(slot);
    }
  };
  const recorded = entries.map((entry) => {
    noteRecoveries(entry);
    return { entry, losses: entry.gaps.map((gap): Loss => ({ gap, entry })).filter(isFirstRecord) };
  });
  return recorded
    .map(({ entry, losses }) => ({ entry, losses: losses.filter((loss) => !recovered.has(loss)) }))
    .filter(({ entry, losses }) => losses.length > 0 || !hasOnlyGaps(entry))
    .map(({ entry, losses }) => ({ ...entry, gaps: losses.map(({ gap }) => gap) }));
}

function isSameLoss({ gap: first, entry }: Loss, { gap: next, entry: later }: Loss): boolean {
  if (first.to !== null) return false;
  // Proof of what was only possible is news.
  if (later !== entry && isProved(next) && !isProved(first)) return false;
  const isSameStart = next.from === first.from;
  if (next.to === null)
    return isSameStart || later === entry || (later.timeline === entry.timeline && next.from < first.from);
  // An unverified slot still exists, so a bounded gap does not show that it was recreated.
  const exists = entry.slots.some(
    ({ slot, verdict, position }) => slot === first.slot && verdict.kind === 'not_ready' && position !== null,
  );
  return isSameStart && later !== entry && !exists;
}

function merged(first: Gap, next: Gap): Gap {
  const why = first.why.includes(next.why) ? first.why : `${first.why}; ${next.why}`;
  const doubt = isProved(first) || isProved(next) ? {} : ({ isUnproved: true } as const);
  return { slot: first.slot, from: minLsn(first.from, next.from), to: next.to, why, ...doubt };
}

function hasOnlyGaps({ slots, gaps, drops, undone, unverified, writableFrom, formerSite }: SlotHistoryEntry): boolean {
  const others = drops ?? undone ?? unverified ?? writableFrom ?? formerSite;
  return gaps.length > 0 && slots.length === 0 && others === undefined;
}
