import { type Lsn, maxKnownLsn, maxLsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { defaultWalSegmentBytes, furthestOf, type ServerLook } from '../../domain/server.ts';
import { reserveWithSkip, type WalReserve } from '../../domain/wal-skip.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { dueAtPromotion, dueOfSuccessor } from '../view/positions.ts';
import { mayAlterSystem, skipLimitedBecause, slotsOverLimit } from '../view/wal-limit.ts';

/** A reserve whose skip has not happened by then was made for a promotion that was abandoned. */
const unusedForMs = 10 * 60_000;

/** Keeps skipped WAL from counting against `max_slot_wal_keep_size`, for as long as a slot retains it (S9.11). */
export function planWalReserve(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  const end = look === null ? null : furthestOf(look);
  // A promotion makes its own reserve.
  if (look === null || end === null || !mayAlterSystem(look) || view.running.has('server')) return [];
  const { walReserve: held, maxSlotWalKeepBytes: limit } = look.settings;
  const needs = limit === null ? [] : [...stillNeeded(view, look, end), ...neededByStandby(view, look, end)];
  if (needs.length === 0) return held === undefined ? [] : [act({ kind: 'reserve_wal', reserve: null })];
  const until = needs.map((need) => need.until).reduce(maxLsn);
  const bytes = needs.map((need) => need.bytes).reduce(maxLsn);
  const isHeld = held?.until === until && held.bytes === bytes && held.limitBytes === limit;
  return isHeld ? [] : [act({ kind: 'reserve_wal', reserve: { until, bytes } })];
}

function stillNeeded(
  { nowWallMs }: View,
  { settings, slots, skipWindow }: ServerLook,
  end: Lsn,
): readonly WalReserve[] {
  const held = settings.walReserve;
  if (held === undefined || (end < held.until && nowWallMs - held.sinceWallMs > unusedForMs)) return [];
  // The promotion may have extended its skip.
  const until = maxKnownLsn(held.until, skipWindow?.beyond);
  return slots.some(({ restartLsn }) => restartLsn !== null && restartLsn < until) ? [{ ...held, until }] : [];
}

/** A standby replays the leader's skip, possibly before the leader has published it. So it prepares when the leader changes. */
function neededByStandby(view: View, look: ServerLook, end: Lsn): readonly WalReserve[] {
  const extras = view.memory.lastStatus?.extras ?? null;
  if (look.role !== 'standby' || extras === null) return [];
  const published = extras.walReserve === undefined ? [] : [extras.walReserve];
  const beyond = view.consul.keys?.leader?.modifyIndex === extras.term ? null : dueOfSuccessor(view);
  if (beyond === null || slotsOverLimit(look, beyond).length === 0) return published;
  const { walReserve, walSegmentBytes = defaultWalSegmentBytes } = look.settings;
  return [...published, reserveWithSkip(walReserve, end, beyond, walSegmentBytes)];
}

/** Warns on a standby whose promotion would have to omit or shorten the WAL skip. */
export function walReserveProblems(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  const beyond = look?.role === 'standby' ? dueAtPromotion(view) : null;
  const why = look === null || beyond === null ? null : skipLimitedBecause(look, beyond);
  if (why === null) return [];
  return [
    {
      code: 'wal_skip_limited',
      severity: 'warning',
      what: `after a failover to this standby, consumers could miss changes: ${sentenceOf(why)}`,
      fix: hints.wal_skip_limited[why.code === 'skip_exceeds_disk' ? 'disk' : 'limit'],
    },
  ];
}
