import type { AsPrimary } from '../../domain/consumer-memory.ts';
import type { DiskState, TermOnDisk } from '../../domain/disk.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { termOnDisk } from '../../turn/lead-facts.ts';
import { branchPoint, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { confirmedPositions } from './arrivals.ts';

/** After a longer time without a poll, a consumer may have come and gone unnoticed. */
const unwatchedMs = 10_000;

/** The memory after a poll. */
export function asPrimaryAfterLook(view: View, look: ServerLook): AsPrimary | null {
  const known = view.memory.asPrimary;
  if (look.role === 'primary') return whileRunning(view, look);
  if (known?.end != null) return known;
  const isSameData = known?.polled != null && sharesSlot(known.polled.look, look);
  const timeline = isSameData ? known.timeline : timelineOfTerm(view, termOnDisk(view.memory));
  // A backup of this member has its term, too, but neither its slots nor all of its WAL.
  const isComplete = look.receiver?.status !== 'streaming' && logicalSlots(look).length > 0;
  if (timeline === look.timeline && isComplete && look.replayedLsn !== null)
    return afterStop(view, timeline, look.replayedLsn, confirmedPositions(look));
  // It follows a later timeline without a rewind, so it wrote nothing beyond the branch point.
  const follows = isSameData && look.timeline > known.timeline && look.receiver?.status === 'streaming';
  const branch = timeline === null ? null : branchPoint(view, timeline);
  return follows && branch !== null ? { ...known, end: branch, isFinal: true } : known;
}

/** The memory after an inspection of the stopped server's data. */
export function asPrimaryAfterDisk(view: View, disk: DiskState): AsPrimary | null {
  const known = view.memory.asPrimary;
  if (disk.kind !== 'cluster' || disk.isCopy || disk.consumers === undefined) return known;
  const { control, consumers, term } = disk;
  if (control.systemIdentifier !== (view.consul.keys?.initialize?.value ?? control.systemIdentifier)) return known;
  const timeline = Math.max(control.timeline, control.minRecoveryEndTimeline ?? 0);
  // Before its first checkpoint, the control file of a promoted server can still name the previous timeline.
  const written = timelineOfTerm(view, term);
  const wasStandby = control.state === 'in archive recovery' || control.state === 'shut down in recovery';
  const isOwn = written === null ? !wasStandby : written === timeline;
  return isOwn ? afterStop(view, timeline, consumers.end, consumers.confirmed) : known;
}

function whileRunning({ memory, nowMs }: View, look: ServerLook): AsPrimary {
  const read = new Map(confirmedPositions(look));
  const raise = (slot: string, position: Lsn): void => {
    if (position > (read.get(slot) ?? position)) read.set(slot, position);
  };
  // A consumer has changes long before it confirms them.
  for (const { slotName, sentLsn } of look.replication)
    if (slotName !== null && sentLsn !== null) raise(slotName, sentLsn);
  if (memory.asPrimary?.timeline === look.timeline)
    for (const [slot, position] of memory.asPrimary.read) raise(slot, position);
  const polled = { look, atMs: nowMs };
  const running = { timeline: look.timeline, end: null, read, idle: [], polled, isFinal: false };
  const resumedFrom = resumedFromOf(memory.asPrimary, look.timeline);
  return resumedFrom === undefined ? running : { ...running, resumedFrom };
}

/** A primary that is promoted again publishes no report about its former timeline, so the next record keeps the result. */
function resumedFromOf(known: AsPrimary | null, timeline: number): Lsn | undefined {
  if (known?.timeline === timeline) return known.resumedFrom;
  if (known?.timeline !== timeline - 1 || known.end === null) return undefined;
  return [...known.read.values()].reduce((most, read) => maxLsn(most, read), known.end);
}

function afterStop(
  { memory, nowMs }: View,
  timeline: number,
  end: Lsn | null,
  saved: ReadonlyMap<string, Lsn>,
): AsPrimary {
  const known = memory.asPrimary?.timeline === timeline ? memory.asPrimary : null;
  if (known?.isFinal === true) return { ...known, end: known.end ?? end };
  const read = new Map(known?.read);
  for (const [slot, position] of saved) {
    const seen = read.get(slot);
    if (seen === undefined || position > seen) read.set(slot, position);
  }
  const polled = known?.polled ?? null;
  const watched = polled !== null && nowMs - polled.atMs < unwatchedMs ? logicalSlots(polled.look) : [];
  const idle = watched.filter(({ active }) => !active).map(({ name }) => name);
  const { beforeStop, atShutdown } = known ?? {};
  return { timeline, end, read, idle, polled, isFinal: true, beforeStop, atShutdown };
}

/** No slot survives a rewind or a new copy. An identity without a birth time is an inode number, which a new slot may reuse. */
function sharesSlot(before: ServerLook, look: ServerLook): boolean {
  const identities = new Set(logicalSlots(before).map(({ identity }) => identity));
  return logicalSlots(look).some(({ identity }) => identity?.includes('-') === true && identities.has(identity));
}

function timelineOfTerm({ consul, self }: View, onDisk: TermOnDisk | null): number | null {
  if (onDisk?.member !== self.name) return null;
  return consul.keys?.terms?.value?.find(({ term }) => term === onDisk.term)?.timeline ?? null;
}
