// Readiness: when a copy on a standby may be called `ready` (S2).
//
// `ready` promises that the consumer misses no change if this standby is promoted. `pg_replication_slots` cannot show that. A
// copy can look perfect there and yet lack its snapshot, in which case decoding skips changes without an error. Before
// PostgreSQL 16 it can lack catalog rows, and crash the promoted server. It can also be left from a dropped slot of the same
// name. Checking for a list of known faults does not work either, because such a list is never complete. So three claims each
// need evidence from the server, and a reason only explains why the evidence is missing.
//
// 1. It is the consumer's slot, and protected. It has the incarnation and the properties that the primary reports, and every
//    link to the primary has protected its catalog rows since before any could be removed (`chain.ts`). From 16 on, PostgreSQL
//    invalidates a slot when it replays a conflicting removal, so it is enough that all WAL from before the protection is
//    replayed. Earlier versions mark nothing, so the copy's own `catalog_xmin` must pass the point where the protection began.
// 2. It decodes. PostgreSQL cannot report whether decoding can start at `restart_lsn`, so the ledger remembers the proof
//    (`decodable.ts`): a snapshot on disk or delivered with the slot, a WAL record there with no running transactions, the slot
//    having been on this server while it was a primary, or a moved `restart_lsn`. Without the WAL record, a synchronized slot
//    that nobody reads would never be ready. Once a copy has had a snapshot, the proof needs that file. What follows
//    `restart_lsn` needs a recent read (`reads.ts`). An advance fails for any cause that would stop a consumer in the same WAL.
//    An advance to the copy's own position reads as much as any other, needs no free slot, and works before 16. Only a
//    synchronized copy, which cannot be advanced, is read through a temporary one. Reads stop at the consumer's position,
//    because a backlog has no bound. Their pause grows with the number of slots, which keeps their cost constant.
// 3. It outlives the promotion: the next checkpoint will not invalidate it, and no list of standbys will stall its consumer.
//
// A missing read is not a loss. A restart of the agent or a full `max_connections` ends `ready`, but proves nothing against the
// copy. Treating it as a loss would block an election, or advise a new snapshot that nobody needs.
//
// Only claims about the copy decide its verdict. Disk space, connection limits and logins are problems of the member. They often
// affect every standby, and `promotion_guard: require` would then leave the cluster without a primary. For the same reason, a
// slot that is past `max_slot_wal_keep_size` everywhere excludes no candidate.
//
// `verdict.ts` makes the verdicts. `withEvidence` has the last word on each, also on one that is remembered while there is no
// leader.

import { currentStatus } from '../../cluster/members.ts';
import type { Action } from '../../domain/action.ts';
import type { Status } from '../../domain/cluster.ts';
import { isPast } from '../../domain/lsn.ts';
import { codeOf, type Reason, type ReasonCode } from '../../domain/reason.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot, SlotVerdict, Verdict } from '../../domain/slot.ts';
import { isNeededFrom } from '../../domain/unreadable-file.ts';
import { findSlot, type FollowedSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { undecodableBecause } from './decodable.ts';
import { blockAfterPromotion, namesInList } from './foreign-gate.ts';
import { otherSlotBecause, predatesBecause, twoPhaseBecause } from './incarnation.ts';
import { withLastDrill } from './last-drill.ts';
import { unprotectedBecause } from './protection.ts';
import { unreadBecause } from './reads.ts';
import { invalidationPoint } from './wal-limit.ts';

/** Why the copy is not known to start as the primary's slot does, by whatever method it came; null = it is. */
export function unprovenBecause(
  view: View,
  look: ServerLook,
  followed: FollowedSlot,
  copy: LogicalSlot,
): Reason | null {
  const primary = currentStatus(view.consul.keys)?.extras?.timeline ?? null;
  if (primary !== look.timeline) return { code: 'other_timeline', timeline: look.timeline, primary };
  return (
    undecodableBecause(view.ledger, copy) ??
    unprotectedBecause(view, look, copy) ??
    otherSlotBecause(followed, copy) ??
    predatesBecause(view.ledger, followed, copy) ??
    twoPhaseBecause(copy, followed.report.twoPhaseAt)
  );
}

/** Which evidence is consulted besides the look: the last read of the copy, and the last drill. */
export interface Consulted {
  readonly reads: boolean;
  readonly drills: boolean;
}

/** The verdict after the claims that this standby alone can judge. Each overrides `ready`, and no other verdict. */
export function withEvidence(found: SlotVerdict, view: View, look: ServerLook, consulted: Consulted): SlotVerdict {
  const copy = findSlot(look, found.slot);
  if (copy?.type !== 'logical') return found;
  const status = view.memory.lastStatus ?? currentStatus(view.consul.keys);
  const unread = consulted.reads ? unreadBecause(view, copy) : null;
  const failedRead = unread?.code === 'not_read' ? null : unread;
  const read = unlessRefuted(found, () => deniedFile(look, copy.name) ?? failedRead);
  const drilled = consulted.drills ? withLastDrill(read, look, status) : read;
  // These come last, because `isSound` takes their reasons to mean that nothing else is wrong.
  return unlessRefuted(
    drilled,
    () => pastLimitBecause(look, copy, status) ?? blockAfterPromotion(view, look, copy) ?? unread,
  );
}

/** Turns `ready` into `not_ready` if there is an objection. Any other verdict stays. */
function unlessRefuted(found: SlotVerdict, objection: () => Reason | null): SlotVerdict {
  if (found.verdict.kind !== 'ready') return found;
  const reason = objection();
  return reason === null ? found : { ...found, verdict: { kind: 'not_ready', reason } };
}

const ofSoundCopies: ReadonlySet<string | null> = new Set<ReasonCode>([
  'past_wal_limit',
  'gate_blocks',
  'gate_awaits_primary',
  'not_read',
]);

/**
 * Whether the copy lacks no change. It is `ready`, or only a setting is in its way, or only a read is missing. Each can be so on every
 * standby.
 */
export function isSound(verdict: Verdict): boolean {
  return verdict.kind === 'ready' || ofSoundCopies.has(codeOf(verdict.reason));
}

/**
 * Why the checkpoint after a promotion invalidates the copy; null = it does not. An advance over much WAL leaves the restart
 * position near where it was, so a copy can be past the limit alone. A new copy then helps.
 */
function pastLimitBecause(look: ServerLook, copy: LogicalSlot, status: Status | null): Reason | null {
  const limit = invalidationPoint(copy, look);
  const start = copy.restartLsn;
  const end = furthestOf(look);
  if (limit === null || start === null || end === null || end < limit) return null;
  const allowed = look.settings.walKeepBytes ?? look.settings.maxSlotWalKeepBytes ?? 0n;
  const startOnPrimary = status?.extras?.logical.get(copy.name)?.restartLsn;
  const isAlone = isPast(startOnPrimary, start);
  return { code: isAlone ? 'too_much_wal' : 'past_wal_limit', start, held: end - start, allowed };
}

function deniedFile(look: ServerLook, slot: string): Reason | null {
  const file = look.unreadableFile;
  const isNeeded = file !== undefined && isNeededFrom(file, findSlot(look, slot)?.restartLsn ?? null);
  return isNeeded ? { code: 'file_unreadable', path: file.path } : null;
}

/** Why this action must not decode now: PostgreSQL panics at a snapshot that it may not write. Null = it may, or decodes nothing. */
export function deniedFileOf({ local: { look } }: View, action: Action): Reason | null {
  if (look?.unreadableFile === undefined) return null;
  if (action.kind === 'copy_from_template') return deniedFile(look, action.template);
  return action.kind === 'advance_logical_slot' || action.kind === 'probe_slot' ? deniedFile(look, action.slot) : null;
}

/** A remembered verdict without an obstacle that this look may no longer show. `withEvidence` applies the present ones again. */
export function withoutPastObstacle(found: SlotVerdict, look: ServerLook): SlotVerdict {
  if (found.verdict.kind !== 'not_ready') return found;
  return mayBeOver(found.verdict.reason, look) ? { ...found, verdict: { kind: 'ready' } } : found;
}

function mayBeOver(obstacle: Reason, look: ServerLook): boolean {
  if (obstacle.code === 'gate_blocks' || obstacle.code === 'gate_awaits_primary') {
    // The primary's slots may be unknown now, so the list blocks until the reported names are removed from it.
    const isStillListed = namesInList(look, obstacle.setting).some((name) => obstacle.slots.includes(name));
    return !isStillListed;
  }
  return ['file_unreadable', 'past_wal_limit', 'too_much_wal', 'not_read'].includes(obstacle.code);
}
