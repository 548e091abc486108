import {
  type ConsumerWatch,
  invalidationAlarmSeconds,
  type Retention,
  type RetentionAlarm,
} from '../../domain/consumer.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import { positionOf, type ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot } from '../../domain/slot.ts';
import { followedByName, followedSlots, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { followedTableSyncs } from './table-syncs.ts';

/** Reported whatever the disk has left. */
export const muchWalBytes = 2 * 2 ** 30;
/** A healthy slot retains a few segments. */
export const leastWalBytes = 64 * 2 ** 20;
/** An alarm ends only when the figures are this many times better than those that raise it. */
const margin = 2;
/** Longer than the pauses of a consumer that confirms once a minute. */
const recursWithinMs = 120_000;

/** What else is known of one slot. `growth`: the bytes per second by which it retains more. */
interface Trend {
  readonly skipped: ConsumerWatch['skipped'];
  readonly invalidAt: Lsn | null;
  readonly growth: number;
}

/** The logical slots of this server that retain too much WAL, after one more poll. */
export function alarmsAfter(
  view: View,
  look: ServerLook,
  before: ReadonlyMap<string, RetentionAlarm>,
  trendOf: (slot: LogicalSlot) => Trend,
): ReadonlyMap<string, RetentionAlarm> {
  const end = positionOf(look);
  if (end === null) return before;
  const alarms = new Map<string, RetentionAlarm>();
  for (const slot of logicalSlots(look)) {
    const { name, restartLsn } = slot;
    const known = before.get(name);
    if (restartLsn === null || (known === undefined && end - restartLsn < leastWalBytes)) continue;
    if (invalidationOf(slot) !== null) continue;
    const trend = trendOf(slot);
    const retention = retentionOf(look, end - restartLsn, end, trend);
    const skipped = skippedFrom(look, restartLsn, trend);
    const isDue = (severity: 'warning' | 'error'): boolean => {
      const factor = known?.severity === severity || known?.severity === 'error' ? margin : 1;
      return look.role === 'primary'
        ? isDueOnPrimary(severity, retention, retention.bytes - skipped, factor)
        : severity === 'warning' && isDueOnStandby(retention, beyondOriginal(view, slot, end), factor);
    };
    const severity = isDue('error') ? 'error' : isDue('warning') ? 'warning' : null;
    if (severity !== null) {
      const isRecurring = known !== undefined && (known.isRecurring || known.severity === null);
      alarms.set(name, { ...retention, severity, lastDueAtMs: view.nowMs, isRecurring });
    } else if (known !== undefined && view.nowMs - known.lastDueAtMs < recursWithinMs) {
      alarms.set(name, { ...known, ...retention, severity: known.isRecurring ? 'warning' : null });
    }
  }
  return alarms;
}

function retentionOf({ walFreeBytes: free }: ServerLook, retained: bigint, end: Lsn, trend: Trend): Retention {
  const safe = trend.invalidAt === null ? null : maxLsn(0n, trend.invalidAt - end);
  const room: Retention['room'] =
    safe !== null && (free === undefined || safe < free)
      ? { of: 'max_slot_wal_keep_size', bytes: Number(safe) }
      : free === undefined
        ? null
        : { of: 'disk', bytes: Number(free) };
  const secondsLeft = room === null || trend.growth === 0 ? null : Math.ceil(room.bytes / trend.growth);
  return { bytes: Math.max(0, Number(retained)), room, secondsLeft };
}

/** How much of the WAL from `restartLsn` on was skipped by a failover. A reserve outlasts the agent that made the skip. */
function skippedFrom({ settings: { walReserve } }: ServerLook, restartLsn: Lsn, { skipped }: Trend): number {
  const seen = skipped === null ? 0n : skipped.to - maxLsn(skipped.from, restartLsn);
  const reserved = walReserve !== undefined && restartLsn < walReserve.until ? walReserve.bytes : 0n;
  return Number(maxLsn(0n, maxLsn(seen, reserved)));
}

/** `owed`: the retained WAL that the consumer is responsible for. An imminent invalidation is an error of its own. */
function isDueOnPrimary(
  severity: 'warning' | 'error',
  { room, secondsLeft }: Retention,
  owed: number,
  factor: number,
): boolean {
  const bytes = owed * factor;
  if (bytes < leastWalBytes) return false;
  const isSoon = secondsLeft !== null && secondsLeft < invalidationAlarmSeconds * factor;
  if (severity === 'error') return room?.of === 'disk' && isSoon && bytes >= room.bytes;
  if (bytes >= muchWalBytes || room === null) return bytes >= muchWalBytes;
  if (room.of === 'max_slot_wal_keep_size') return bytes >= room.bytes * 3;
  // A burst on a large disk says little about the next hour.
  return bytes >= room.bytes / 2 || (isSoon && bytes >= room.bytes / 10);
}

/**
 * The primary reports what the consumer causes, so a standby reports only its own disk, and what it retains in addition. It
 * does not know the size of a skip, but a skip takes at most half of the new primary's free space.
 */
function isDueOnStandby({ bytes, room }: Retention, additional: number, factor: number): boolean {
  if (bytes * factor < leastWalBytes) return false;
  return additional * factor >= muchWalBytes || (room?.of === 'disk' && bytes * factor >= room.bytes * 2);
}

/** The WAL that a slot on a standby retains beyond what the primary's slot does; 0 = that is not known. */
function beyondOriginal(view: View, { name, restartLsn }: LogicalSlot, end: Lsn): number {
  const followed = followedSlots(view);
  if (followed === null || restartLsn === null || followedTableSyncs(view).some((slot) => slot.name === name)) return 0;
  return Number((followedByName(view).get(name)?.report.restartLsn ?? end) - restartLsn);
}
