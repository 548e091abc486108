import type { LogicalSlotReport } from '../../domain/cluster.ts';
import type { Ledger } from '../../domain/local.ts';
import { formatLsn, hasReached, type Lsn, maxKnownLsn, minLsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import type { FollowedSlot } from '../../turn/select.ts';

// Whether a slot on a standby stands for the slot that has its name on the primary now. The rules are the same for every
// method and version.

/**
 * The restart position from which a slot needs nothing that is older than this incarnation. Such a slot is as good as a new copy,
 * wherever it came from. An earlier one retains the WAL of its predecessor, and may need catalog rows that are gone. Its
 * catalog_xmin proves nothing, because the primary's new slot inherits the oldest one there, also from a standby's feedback.
 */
export function incarnationStart({ incarnation, restartLsn }: LogicalSlotReport): Lsn {
  return minLsn(incarnation, restartLsn ?? incarnation);
}

/** Whether the slot was made for this incarnation, or has been advanced into it (S2.5). */
export function belongsTo(ledger: Ledger | null, { name, report }: FollowedSlot, local: LogicalSlot): boolean {
  if (ledger?.slots.get(name)?.incarnation === report.incarnation) return true;
  return hasReached(local.restartLsn, incarnationStart(report));
}

/** Why the slot reaches further back than the primary's ever did; null = it does not. */
export function predatesBecause(ledger: Ledger | null, followed: FollowedSlot, local: LogicalSlot): Reason | null {
  // The primary's own slot is behind its first position if a crash or a promotion has set it back.
  const first = minLsn(followed.report.incarnation, followed.position);
  const position = local.confirmedFlushLsn;
  if (!hasReached(position, first))
    return { code: 'older_than_source', of: 'position', at: position ?? 0n, needs: first };
  if (belongsTo(ledger, followed, local)) return null;
  const needs = incarnationStart(followed.report);
  return { code: 'older_than_source', of: 'restart position', at: local.restartLsn ?? 0n, needs };
}

/** Why the slot decodes differently from the primary's; null = no difference is known. */
export function otherSlotBecause({ report }: FollowedSlot, local: LogicalSlot): Reason | null {
  const hasSameProperties =
    local.database === report.database && local.plugin === report.plugin && local.twoPhase === report.twoPhase;
  // PostgreSQL's synchronisation has its own reason for this difference, since it would make the same copy again.
  const isComparable = !local.synced && local.twoPhaseAt !== undefined;
  const hasOtherTwoPhaseAt = isComparable && twoPhaseBecause(local, report.twoPhaseAt) !== null;
  if (hasSameProperties && !hasOtherTwoPhaseAt) return null;
  return { code: 'other_slot', here: described(local), primary: described(report) };
}

function described({ plugin, database, twoPhase, twoPhaseAt }: LogicalSlot | LogicalSlotReport): string {
  const since = twoPhaseAt === undefined ? '' : ` from ${formatLsn(twoPhaseAt)}`;
  return `${plugin} in ${database}${twoPhase ? `, two_phase${since}` : ''}`;
}

/**
 * Why the slot may lose or repeat a prepared transaction (S2.1.1). PostgreSQL sends one that was prepared before `two_phase_at`
 * with its commit, and assumes that it has sent a later one already. So a different value matters until no transaction from before
 * either value is left to decode. `onPrimary`: the primary's value, or an upper bound of it.
 */
export function twoPhaseBecause(local: LogicalSlot, onPrimary: Lsn | undefined): Reason | null {
  if (!local.twoPhase || onPrimary === undefined || local.twoPhaseAt === onPrimary) return null;
  // An unread value may be later than the primary's, except where PostgreSQL 17 has synchronized the slot and left 0.
  if (local.twoPhaseAt === undefined && !local.synced) return { code: 'two_phase_at_differs', until: null };
  const until = maxKnownLsn(onPrimary, local.twoPhaseAt);
  // Neither slot says where two-phase decoding began.
  if (until === 0n) return null;
  const isClear = hasReached(local.restartLsn, until) || hasReached(local.noPrepareBefore, until);
  return isClear ? null : { code: 'two_phase_at_differs', until };
}
