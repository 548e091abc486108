import type { Action } from '../../domain/action.ts';
import { type Lsn, minLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, furthestOf, type ServerLook } from '../../domain/server.ts';
import type { SkippedWal } from '../../domain/wal-skip.ts';
import type { Memory, View } from '../../turn/view.ts';

/** A standby that is behind by more skips than these is too far behind anyway. */
const mostSkips = 3;

/** The skip that an action begins. It is published while it runs, because the server may fail before its end. */
export function skipAfterStart({ local: { look }, memory }: View, action: Action): Memory['lastSkip'] {
  const beyond = action.kind === 'promote' || action.kind === 'pass_positions' ? action.beyond : null;
  const from = look === null ? null : furthestOf(look);
  if (beyond === null || look === null || from === null) return memory.lastSkip;
  return { from, to: endOfSkip(look, beyond), startedAtWallMs: look.startedAtWallMs };
}

/** The value of `StatusExtras.skipped` for a primary whose WAL ends at `end`. */
export function skippedWal({ memory, self }: View, look: ServerLook, end: Lsn): readonly SkippedWal[] {
  const { lastSkip, lastStatus, promotion } = memory;
  const before = lastStatus?.extras ?? null;
  const announced = before?.successors?.findLast(({ member }) => member === self.name)?.beyond;
  const reached = promotion?.before.reached ?? null;
  const byCommand =
    announced === undefined || reached === null || end < announced
      ? null
      : { from: reached, to: endOfSkip(look, announced) };
  const own = lastSkip?.startedAtWallMs === look.startedAtWallMs ? lastSkip : byCommand;
  if (own === null) return before?.timeline === look.timeline ? (before.skipped ?? []) : [];
  const earlier = (before?.skipped ?? []).map(({ from, to }) => ({ from, to: minLsn(to, own.from) }));
  return [...earlier, { from: own.from, to: minLsn(own.to, end) }]
    .filter(({ from, to }) => from < to)
    .slice(-mostSkips);
}

/** WAL is skipped by whole segments. */
function endOfSkip({ settings }: ServerLook, beyond: Lsn): Lsn {
  const bytes = BigInt(settings.walSegmentBytes ?? defaultWalSegmentBytes);
  return ((beyond + bytes - 1n) / bytes) * bytes;
}
