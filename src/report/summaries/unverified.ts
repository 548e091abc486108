import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import type { Unverified } from '../../domain/former-primary.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { Undone } from '../../domain/slot.ts';

/** The slots of a promotion for which it is unknown whether their consumers hold changes that the cluster lost. */
export function unknownSlots(entry: {
  readonly undone?: readonly Undone[];
  readonly unverified?: Unverified | undefined;
}): ReadonlySet<string> {
  const unknown = new Set(entry.unverified?.slots);
  for (const { slot } of entry.undone ?? []) unknown.delete(slot);
  return unknown;
}

/** Why that is unknown. */
export function unverifiedText({ end }: Unverified): string {
  return end === undefined
    ? 'the former primary has not reported whether consumers read changes that only it had'
    : `the former primary had unreplicated WAL up to ${formatLsn(end)}, and its saved slots do not show whether consumers read it`;
}

/** What each consumer skips if it resumes where it had read to. Listed while no agent has seen where it resumed. */
export function possibleGaps({ undone = [], resumed, gaps, writableFrom }: SlotHistoryEntry): readonly Undone[] {
  if (writableFrom === undefined || undone.length === 0) return [];
  const known = new Set([...(resumed ?? []), ...gaps.map(({ slot }) => slot)]);
  return undone
    .filter(({ slot, to }) => to > writableFrom && !known.has(slot))
    .map((range) => ({ ...range, from: writableFrom }));
}
