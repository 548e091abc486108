import { equal } from '../../base/equal.ts';
import type { ConsumerReport, ConsumerWatch, RetentionSample, Stall } from '../../domain/consumer.ts';
import { hasReached, type Lsn, minLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, positionOf, type ReplicationClient, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { isTransient, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { closedBecause } from './positions.ts';
import { alarmsAfter } from './retention-alarms.ts';
import { invalidationPoint } from './wal-limit.ts';

const sampleEveryMs = 30_000;
/** Rates are averages over this time. */
const windowMs = 300_000;
const shortestWindowMs = 3_000;
/** A healthy consumer's `restart_lsn` moves in steps, about every 15 s. Only a longer delay means that it falls behind. */
const stepMs = 60_000;
/** An idle server writes fewer bytes per second than this. */
const leastGrowth = 256;
/** Most consumers confirm at least every ten seconds. */
const stalledAfterMs = 12_000;
/** With less time left than this, a stalled consumer is not given a whole step. */
const imminentSeconds = 120;

/** The state of the consumers and of the retained WAL after one more poll of the server. */
export function consumerWatchAfterLook(view: View, look: ServerLook): ConsumerWatch | null {
  const end = positionOf(look);
  if (end === null) return null;
  const last = view.local.look;
  const before = last?.role === look.role ? view.memory.consumerWatch : null;
  const slots = logicalSlots(look).filter((slot) => !isTransient(slot));
  const isSameRun = last?.startedAtWallMs === look.startedAtWallMs && last.timeline === look.timeline;
  const skipped = skippedAfter(view, look, last?.timeline === look.timeline ? (before?.skipped ?? null) : null);
  // A skip is no measure of how fast the WAL grows.
  const isComparable = (earlier: { readonly end: Lsn }): boolean =>
    isSameRun && (skipped === null || earlier.end >= skipped.to);
  const samples = samplesAfter(before?.samples.filter(isComparable) ?? [], slots, end, view.nowMs);
  const alarms = alarmsAfter(view, look, before?.alarms ?? new Map(), (slot) => ({
    skipped,
    invalidAt: invalidationPoint(slot, look),
    growth: retainedGrowth(slot, samples, end, view.nowMs),
  }));
  const [reports, stalls] = [new Map<string, ConsumerReport>(), new Map<string, Stall>()];
  const clients = new Map(look.replication.map((client) => [client.slotName, client]));
  // After a failed poll, a change may have happened at any time since the last good one.
  const moment = { wallMs: Math.floor(view.nowWallMs), isWatched: view.local.contact.kind === 'good' };
  for (const slot of look.role === 'primary' ? slots : []) {
    const known = before?.reports.get(slot.name);
    const connection = connectionOf(known, clients.get(slot.name), moment);
    const invalidAt = invalidationPoint(slot, look);
    const { confirmedFlushLsn: confirmed } = slot;
    const earlier = before?.stalls.get(slot.name);
    const isStill = earlier?.confirmed === confirmed && isComparable(earlier) && !hasReached(confirmed, end);
    const stall = isStill ? earlier : { confirmed, atMs: view.nowMs, end };
    if (invalidAt !== null || connection.isConnected) stalls.set(slot.name, stall);
    const growth =
      invalidAt === null
        ? 0
        : Math.max(
            growthOf(slot, connection.isConnected, samples, end, view.nowMs),
            imminentGrowth(stall, samples, end, invalidAt, view.nowMs),
          );
    const { isConnected, sinceWallMs, isSinceExact, clientAddress, applicationName } = connection;
    const usual = { invalidAt, growth, isConnected, sinceWallMs, isSinceExact, clientAddress, applicationName };
    const isStalled = isConnected && view.nowMs - stall.atMs >= stepMs;
    const report: ConsumerReport = isStalled ? { ...usual, isStalled } : usual;
    // Unchanged reports keep their objects, which makes later comparisons cheap.
    reports.set(slot.name, known !== undefined && equal(known, report) ? known : report);
  }
  return { reports, samples, stalls, skipped, alarms };
}

/** Whoever promotes through slotkeeper leaves a note of the skip. After any other promotion, the agent sees its own skip. */
function skippedAfter(view: View, look: ServerLook, known: ConsumerWatch['skipped']): ConsumerWatch['skipped'] {
  const { currentLsn: end, skipWindow, settings } = look;
  if (end === null) return null;
  if (skipWindow !== undefined && end >= skipWindow.beyond) {
    const segment = BigInt(settings.walSegmentBytes ?? defaultWalSegmentBytes);
    return { from: skipWindow.from, to: minLsn(end, (skipWindow.beyond / segment + 1n) * segment) };
  }
  if (!settings.closedToWriters && closedBecause(view) === null) return known;
  const last = view.local.look === null ? null : positionOf(view.local.look);
  return last === null || last >= end ? known : { from: known?.from ?? last, to: end };
}

type Connection = Omit<ConsumerReport, 'invalidAt' | 'growth' | 'isStalled'>;

function connectionOf(
  known: Connection | undefined,
  client: ReplicationClient | undefined,
  { wallMs, isWatched }: { readonly wallMs: number; readonly isWatched: boolean },
): Connection {
  const isConnected = client !== undefined;
  const seen =
    known?.isConnected === isConnected
      ? known
      : { sinceWallMs: wallMs, isSinceExact: known !== undefined && isWatched };
  const startedAt = client?.sinceWallMs ?? null;
  const { clientAddress = null, applicationName = null } = client ?? known ?? {};
  return {
    isConnected,
    sinceWallMs: startedAt ?? seen.sinceWallMs,
    isSinceExact: startedAt !== null || seen.isSinceExact,
    clientAddress,
    applicationName: applicationName === '' ? null : applicationName,
  };
}

function samplesAfter(
  earlier: readonly RetentionSample[],
  slots: readonly LogicalSlot[],
  end: Lsn,
  nowMs: number,
): readonly RetentionSample[] {
  if (nowMs - (earlier.at(-1)?.atMs ?? -Infinity) < sampleEveryMs) return earlier;
  const restarts = new Map<string, Lsn>();
  for (const { name, restartLsn } of slots) if (restartLsn !== null) restarts.set(name, restartLsn);
  return [...earlier.filter(({ atMs }) => nowMs - atMs <= windowMs), { atMs: nowMs, end, restarts }];
}

/** Like `retainedGrowth`, but 0 for a slot that keeps up in steps. */
function growthOf(
  slot: LogicalSlot,
  isConnected: boolean,
  samples: readonly RetentionSample[],
  end: Lsn,
  nowMs: number,
): number {
  const { name, restartLsn } = slot;
  const known = samples.filter(({ restarts }) => restarts.has(name));
  const [oldest] = known;
  if (oldest === undefined || restartLsn === null) return 0;
  const stepAgo = known.findLast(({ atMs }) => nowMs - atMs >= stepMs);
  const isStill = (stepAgo ?? oldest).restarts.get(name) === restartLsn;
  const isBehind = stepAgo === undefined ? isStill && !isConnected : isStill || restartLsn < stepAgo.end;
  return isBehind ? retainedGrowth(slot, known, end, nowMs) : 0;
}

/** A slot that stands still retains all new WAL. One that moves retains the difference between both rates. */
function retainedGrowth(
  { name, restartLsn }: LogicalSlot,
  samples: readonly RetentionSample[],
  end: Lsn,
  nowMs: number,
): number {
  const oldest = samples.find(({ restarts }) => restarts.has(name));
  if (oldest === undefined || restartLsn === null) return 0;
  const isStill = samples.findLast(({ atMs }) => nowMs - atMs >= stepMs)?.restarts.get(name) === restartLsn;
  const released = isStill ? 0n : restartLsn - (oldest.restarts.get(name) ?? restartLsn);
  return rateOf(end - oldest.end - released, nowMs - oldest.atMs);
}

/** The recent rate of the WAL, if the consumer has stalled and its slot is about to reach the limit at that rate; otherwise 0. */
function imminentGrowth(
  stall: Stall,
  samples: readonly RetentionSample[],
  end: Lsn,
  invalidAt: Lsn,
  nowMs: number,
): number {
  if (nowMs - stall.atMs < stalledAfterMs) return 0;
  const since = samples.findLast(({ atMs }) => atMs > stall.atMs && nowMs - atMs >= stalledAfterMs) ?? stall;
  const rate = rateOf(end - since.end, nowMs - since.atMs);
  return Number(invalidAt - end) < rate * imminentSeconds ? rate : 0;
}

function rateOf(bytes: bigint, ms: number): number {
  const rate = ms < shortestWindowMs ? 0 : Math.round((Number(bytes) * 1_000) / ms);
  return rate < leastGrowth ? 0 : rate;
}
