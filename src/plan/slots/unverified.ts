import { equal } from '../../base/equal.ts';
import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import type { FormerPrimaryReport } from '../../domain/former-primary.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Undone } from '../../domain/slot.ts';
import { beginningOf } from '../../view/select.ts';
import { furthestRead } from '../../view/slots/positions.ts';
import type { Promotion, View } from '../../view/view.ts';

// A primary that is cut off from Consul still serves its consumers. So its last `status` cannot show that they read nothing
// beyond the branch point. Only that server can, when it returns (S9).

/** The slots of a promotion for which that is unknown. */
export function unverifiedAt(
  view: View,
  look: ServerLook,
  { before }: Promotion,
): Pick<SlotHistoryEntry, 'unverified'> {
  const { arrivals, lastStatus } = view.memory;
  // After a promotion that the agent missed, its first poll may have come before the keys.
  const status = arrivals?.formerStatus ?? (view.memory.asStandby === null ? lastStatus : null);
  const timeline = status?.extras?.timeline ?? before.timeline;
  if (status === null || timeline >= look.timeline || before.published.size === 0) return {};
  const furthest = before.remote?.isDemoted === true ? before.remote.end : furthestRead(status);
  const branch = beginningOf(view.local, look) ?? before.reached;
  if (furthest === null || (branch !== null && furthest <= branch)) return {};
  return { unverified: { timeline, slots: [...before.published.keys()] } };
}

/** What this member should publish about its time as the primary; null = `slot_history` would learn nothing from it. */
export function formerPrimaryReport(view: View): FormerPrimaryReport | null {
  const { asPrimary, lastSlotHistory } = view.memory;
  if (asPrimary === null || lastSlotHistory.every((entry) => withReport(view, entry, asPrimary) === entry)) return null;
  const { timeline, end, read, idle } = asPrimary;
  return { timeline, end, read, idle };
}

/** The entry completed by the reports of former primaries; the same object if they add nothing. */
export function withReports(view: View, entry: SlotHistoryEntry): SlotHistoryEntry {
  if (entry.unverified === undefined) return entry;
  return [...(view.consul.keys?.members.values() ?? [])]
    .flatMap(({ value }) => value?.extras?.formerPrimary ?? [])
    .reduce((known, report) => withReport(view, known, report), entry);
}

function withReport(
  view: View,
  entry: SlotHistoryEntry,
  { timeline, end, read, idle }: FormerPrimaryReport,
): SlotHistoryEntry {
  if (entry.unverified?.timeline !== timeline || entry.unverified.end !== undefined) return entry;
  const { unverified, ...rest } = entry;
  const from = branchPoint(view, timeline);
  if (from === null) return entry;
  const isIdle = new Set(idle);
  const recorded = new Set(entry.undone?.map(({ slot }) => slot));
  const hasRead = (slot: string): boolean => recorded.has(slot) || (read.get(slot) ?? 0n) > from;
  // A server that still runs as a primary reports ever higher positions, so only the first one is recorded.
  const undone = unverified.slots
    .filter((slot) => hasRead(slot) && (end !== null || !recorded.has(slot)))
    .map((slot) => ({ slot, from, to: maxLsn(read.get(slot) ?? 0n, isIdle.has(slot) ? 0n : (end ?? 0n)) }));
  if (end === null) return withUndone(entry, undone);
  const slots = end <= from ? [] : unverified.slots.filter((slot) => !hasRead(slot) && !isIdle.has(slot));
  return withUndone(slots.length === 0 ? rest : { ...rest, unverified: { timeline, slots, end } }, undone);
}

/** Where the cluster's history leaves this timeline; null = the key `history` does not say. */
function branchPoint({ consul }: View, timeline: number): Lsn | null {
  return consul.keys?.history?.value?.find((line) => line.timeline === timeline)?.lsn ?? null;
}

/** The entry with these ranges added or widened; the same object if it covers them. */
export function withUndone(entry: SlotHistoryEntry, ranges: readonly Undone[]): SlotHistoryEntry {
  const undone = new Map(entry.undone?.map((range) => [range.slot, range]));
  const endOf = (slot: string): Lsn => undone.get(slot)?.to ?? 0n;
  for (const range of ranges) if (range.to > endOf(range.slot)) undone.set(range.slot, range);
  return equal([...undone.values()], entry.undone ?? []) ? entry : { ...entry, undone: [...undone.values()] };
}
