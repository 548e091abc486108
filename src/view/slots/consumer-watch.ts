import { equal } from '../../base/equal.ts';
import type { ConsumerReport, ConsumerWatch, RetentionSample } from '../../domain/consumer.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ReplicationClient, type ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot } from '../../domain/slot.ts';
import { isTransient, logicalSlots } from '../select.ts';
import type { View } from '../view.ts';

const sampleEveryMs = 30_000;
/** Rates are averages over this time. */
const windowMs = 300_000;
const shortestWindowMs = 3_000;
/** A healthy consumer's `restart_lsn` moves in steps, about every 15 s. Only a longer delay means that it falls behind. */
const stepMs = 60_000;
/** An idle server writes fewer bytes per second than this. */
const leastGrowth = 256;

/** The state of the consumers after one more poll of the server; null = it is a standby. */
export function consumerWatchAfterLook(view: View, look: ServerLook): ConsumerWatch | null {
  const end = look.currentLsn;
  if (look.role !== 'primary' || end === null) return null;
  const before = view.memory.consumerWatch;
  const slots = logicalSlots(look).filter((slot) => !isTransient(slot));
  const clients = new Map(look.replication.map((client) => [client.slotName, client]));
  // After a failed poll, a change may have happened at any time since the last good one.
  const moment = { wallMs: Math.floor(view.nowWallMs), isWatched: view.local.contact.kind === 'good' };
  const isSameRun = view.local.look?.startedAtWallMs === look.startedAtWallMs;
  const earlier = isSameRun ? (before?.samples ?? []) : [];
  const samples = look.settings.maxSlotWalKeepBytes === null ? [] : samplesAfter(earlier, slots, end, view.nowMs);
  const reports = slots.map((slot): readonly [string, ConsumerReport] => {
    const known = before?.reports.get(slot.name);
    const connection = connectionOf(known, clients.get(slot.name), moment);
    const invalidAt = invalidationPoint(slot, look);
    const growth = invalidAt === null ? 0 : growthOf(slot, connection.isConnected, samples, end, view.nowMs);
    const report = { ...connection, invalidAt, growth };
    // Unchanged reports keep their objects, which makes later comparisons cheap.
    return [slot.name, known !== undefined && equal(known, report) ? known : report];
  });
  return { reports: new Map(reports), samples };
}

type Connection = Omit<ConsumerReport, 'invalidAt' | 'growth'>;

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

/** PostgreSQL's rule for `safe_wal_size`: it counts whole segments, and keeps at least `wal_keep_size`. */
function invalidationPoint(slot: LogicalSlot, { settings }: ServerLook): Lsn | null {
  if (settings.maxSlotWalKeepBytes === null || slot.restartLsn === null || invalidationOf(slot) !== null) return null;
  const segment = BigInt(settings.walSegmentBytes ?? defaultWalSegmentBytes);
  const kept = settings.walKeepBytes ?? settings.maxSlotWalKeepBytes;
  return (slot.restartLsn / segment + kept / segment + 1n) * segment;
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

/**
 * A slot that stands still retains all new WAL. One that moves but lags retains the difference between both rates. One that
 * keeps up retains no more over time.
 */
function growthOf(
  { name, restartLsn }: LogicalSlot,
  isConnected: boolean,
  samples: readonly RetentionSample[],
  end: Lsn,
  nowMs: number,
): number {
  const known = samples.filter(({ restarts }) => restarts.has(name));
  const [oldest] = known;
  if (oldest === undefined || restartLsn === null || nowMs - oldest.atMs < shortestWindowMs) return 0;
  const stepAgo = known.findLast(({ atMs }) => nowMs - atMs >= stepMs);
  const isStill = (stepAgo ?? oldest).restarts.get(name) === restartLsn;
  const isBehind = stepAgo === undefined ? isStill && !isConnected : isStill || restartLsn < stepAgo.end;
  if (!isBehind) return 0;
  const released = isStill ? 0n : restartLsn - (oldest.restarts.get(name) ?? restartLsn);
  const growth = Math.round((Number(end - oldest.end - released) * 1_000) / (nowMs - oldest.atMs));
  return growth < leastGrowth ? 0 : growth;
}
