import { equal } from '../../base/equal.ts';
import type { SlotHistoryEntry, Status } from '../../domain/cluster.ts';
import type { FormerPrimaryReport } from '../../domain/former-primary.ts';
import { type Lsn, maxKnownLsn, maxLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Undone } from '../../domain/slot.ts';
import { endOfTimeline } from '../../domain/timeline-end.ts';
import { remoteTimelineSwitches } from '../../turn/lead-facts.ts';
import { beginningOf, branchPoint } from '../../turn/select.ts';
import type { Promotion, View } from '../../turn/view.ts';
import { furthestRead } from '../view/positions.ts';
import { remoteName, standbyClusterOf } from '../view/standby-cluster.ts';
import { ownSuccession } from '../view/successors.ts';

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
  if (timeline >= look.timeline || before.published.size === 0) return {};
  const unverified = { timeline, slots: [...before.published.keys()] };
  if (status === null) return lastStatus === null ? { unverified } : {};
  const isFirst = ownSuccession(view, status).earlier.length === 0;
  const end = isFirst && before.remote?.isDemoted === true ? before.remote.end : finalPosition(view, look, status);
  const branch = beginningOf(view.local, look) ?? before.reached;
  if (end !== null && branch !== null && end <= branch) return {};
  return { unverified };
}

/**
 * The position at which the last primary before this one stopped; null = it published none and is not this server, or another
 * may have followed it. Any other ceiling is only an estimate.
 */
export function finalPosition(view: View, look: ServerLook, status: Status): Lsn | null {
  const isNext = look.timeline === (status.extras?.timeline ?? 0) + 1;
  if (!isNext || ownSuccession(view, status).earlier.length > 0) return null;
  const own = view.memory.asPrimary?.resumedFrom;
  const author = view.consul.keys?.terms?.value?.findLast(({ term }) => term <= (status.extras?.term ?? 0))?.leader;
  // Data that was restored meanwhile can end before what was published.
  if (own !== undefined && author === view.self.name)
    return [own, ...status.slots.values()].reduce(maxLsn, status.optime);
  const ceiling = status.extras?.ceiling ?? null;
  return ceiling !== null && ceiling <= status.optime ? furthestRead(status) : null;
}

/** What this member should publish about its time as the primary; null = `slot_history` would learn nothing from it. */
export function formerPrimaryReport(view: View): FormerPrimaryReport | null {
  const { asPrimary, lastSlotHistory } = view.memory;
  if (asPrimary === null) return null;
  const { timeline, end, read, idle } = asPrimary;
  if (lastSlotHistory.some((entry) => withReport(view, entry, asPrimary) !== entry))
    return { timeline, end, read, idle };
  const branch = endOfTimeline(remoteTimelineSwitches(view.memory), timeline);
  if (branch === null || !asPrimary.isFinal) return null;
  const report = { timeline, end, read, idle, branch };
  return entryOfOtherSite(view, report) === null ? null : report;
}

/**
 * The missing record of the other site's promotion, in a site that has returned as its standby cluster. The promoted site has
 * its own keys, which the former primary cannot reach.
 */
export function otherSitePromotion(view: View): SlotHistoryEntry | null {
  return reportsIn(view).flatMap((report) => entryOfOtherSite(view, report) ?? [])[0] ?? null;
}

function entryOfOtherSite(view: View, report: FormerPrimaryReport): SlotHistoryEntry | null {
  const { timeline, read, branch } = report;
  if (branch === undefined || read.size === 0 || standbyClusterOf(view) === null) return null;
  if (view.memory.lastSlotHistory.some((entry) => entry.timeline > timeline)) return null;
  const timestamp = new Date(view.nowWallMs).toISOString();
  const unverified = { timeline, slots: [...read.keys()] };
  const entry = withReport(
    view,
    { timeline: timeline + 1, leader: remoteName, timestamp, slots: [], gaps: [], unverified },
    report,
  );
  return entry.unverified === undefined && entry.undone === undefined ? null : entry;
}

function reportsIn({ consul }: View): readonly FormerPrimaryReport[] {
  return [...(consul.keys?.members.values() ?? [])].flatMap(({ value }) => value?.extras?.formerPrimary ?? []);
}

/** The entry completed by the reports of former primaries; the same object if they add nothing. */
export function withReports(view: View, entry: SlotHistoryEntry): SlotHistoryEntry {
  if (entry.unverified === undefined) return entry;
  return reportsIn(view).reduce((known, report) => withReport(view, known, report), entry);
}

function withReport(
  view: View,
  entry: SlotHistoryEntry,
  { timeline, end, read, idle, branch }: FormerPrimaryReport,
): SlotHistoryEntry {
  if (entry.unverified?.timeline !== timeline || entry.unverified.end !== undefined) return entry;
  const { unverified, ...rest } = entry;
  const from = branch ?? branchPoint(view, timeline);
  if (from === null) return entry;
  const isIdle = new Set(idle);
  const recorded = new Set(entry.undone?.map(({ slot }) => slot));
  const hasRead = (slot: string): boolean => {
    const position = read.get(slot);
    return recorded.has(slot) || (position !== undefined && position > from);
  };
  const rangeOf = (slot: string): readonly Undone[] => {
    // A connected consumer may have read up to the end of the WAL.
    const mayHaveRead = isIdle.has(slot) ? null : end;
    const to = maxKnownLsn(read.get(slot) ?? null, mayHaveRead);
    return to === null ? [] : [{ slot, from, to }];
  };
  // A server that still runs as a primary reports ever higher positions, so only the first one is recorded.
  const undone = unverified.slots
    .filter((slot) => hasRead(slot) && (end !== null || !recorded.has(slot)))
    .flatMap(rangeOf);
  // The primary of a timeline in between may have served these consumers too.
  if (end === null || entry.timeline > timeline + 1) return withUndone(entry, undone);
  const slots = end <= from ? [] : unverified.slots.filter((slot) => !hasRead(slot) && !isIdle.has(slot));
  return withUndone(slots.length === 0 ? rest : { ...rest, unverified: { timeline, slots, end } }, undone);
}

/** The entry with these ranges added or widened; the same object if it covers them. */
export function withUndone(entry: SlotHistoryEntry, ranges: readonly Undone[]): SlotHistoryEntry {
  const undone = new Map(entry.undone?.map((range) => [range.slot, range]));
  for (const range of ranges) {
    const recorded = undone.get(range.slot);
    if (recorded === undefined || range.to > recorded.to) undone.set(range.slot, range);
  }
  return equal([...undone.values()], entry.undone ?? []) ? entry : { ...entry, undone: [...undone.values()] };
}
