// The WAL skip: why a new primary moves its WAL ahead before the first commit (S9).
//
// A consumer can have read more from the old primary than the promoted standby received. It reconnects with that position, and
// PostgreSQL silently sends it nothing that commits below it. The new primary's first commits get exactly those positions.
//
//   old primary   ----------+-------- consumer ---- ceiling
//   new primary   ----------+ . . . . . skipped . . . . . . . first commit
//
// Asking the consumers where they are does not work, because not all of them can be reached before the first write. The position
// in `status` is seconds old. So the leader publishes a ceiling: the end of its WAL, plus what it would write at its present
// pace until its lease is over. It raises the ceiling before half of that margin is used. Its successor passes the ceiling with
// `pg_switch_wal()`, and publishes no `status` before then, because only the old one says how far to go. A full disk, a WAL
// limit or a missing privilege can shorten the skip, which is then reported.
//
// Every segment is written in full, so the margin is between 32 and 512 MiB. At 100 MB/s that covers five seconds of an isolated
// leader. Covering a whole lease would make the failover much longer. A consumer that turns out to be further ahead is reported.
// Skipped WAL is exempted from `max_slot_wal_keep_size` (`plan/wal-reserve.ts`), and does not count as lag.
//
// The skip helps only if nothing commits before it ends, which is the job of the write barrier
// (`manage/postgres/promotion/barrier.ts`). The barrier can end early. So after slotkeeper's own promotion the agent reads the
// WAL up to the ceiling, and records a gap if it finds a commit there (`plan/window-gaps.ts`). After another program's promotion
// it skips late, and reports the consumers that were ahead.
//
// A successor can fail before it has published its own ceiling. `successors.ts` adds a margin for each such promotion.

import { boundOfSite } from '../../cluster/site-bound.ts';
import { isDone, type Outcome } from '../../domain/action.ts';
import type { Status } from '../../domain/cluster.ts';
import { isPast, type Lsn, maxKnownLsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import type { PositionMemory } from '../../domain/positions.ts';
import type { Reason } from '../../domain/reason.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import type { SkipTarget } from '../../domain/skip-target.ts';
import { isTemplateName } from '../../domain/template.ts';
import { leastAheadBytes, mostAheadBytes } from '../../domain/wal-skip.ts';
import { failsafeCeiling, remotePrimaryAnswer } from '../../turn/lead-facts.ts';
import { freshLook, logicalSlots } from '../../turn/select.ts';
import { leaseMs, longestLeaseMs } from '../../turn/tenure.ts';
import type { Failure, Promotion, View } from '../../turn/view.ts';
import { claimedPositions } from './arrivals.ts';
import { isStatusLost, succeedsUnknownLeader } from './lost-status.ts';
import { ownSuccession, presentSuccession, readBefore, readBound, successionAt, successorsOf } from './successors.ts';
import { furthestSkip, skipLimitedBecause, slotsLostBySkip, withinFreeSpace } from './wal-limit.ts';

/** A position further ahead than this comes from other data, for example from before a restore. */
export const mostPassedBytes = 4n * mostAheadBytes;
/** After this many failed attempts, the server opens without it. */
const mostAttempts = 3;

const startOfWal: Lsn = 0n;

const paceOverMs = 1_000;
/** Assumed while there is no session. */
const usualTtlSeconds = 10;

export const noPositions: PositionMemory = { pace: null, ahead: new Map(), skipped: new Map(), checked: [] };

/** The value of `StatusExtras.ceiling`: how far this leader can get, at its present pace, until its lease is over. */
export function wantedCeiling(view: View, look: ServerLook, end: Lsn): Lsn | null {
  if (look.role !== 'primary' || !hasConsumerSlots(look)) return null;
  const { pace } = view.memory.positions;
  const forMs = view.session.kind === 'held' ? longestLeaseMs(view) : leaseMs(usualTtlSeconds);
  const bytes = BigInt(Math.ceil(((pace?.bytesPerSecond ?? 0) * forMs) / 1_000));
  return end + minLsn(mostAheadBytes, maxLsn(leastAheadBytes, bytes));
}

function hasConsumerSlots(look: ServerLook): boolean {
  return logicalSlots(look).some(({ name }) => !isTemplateName(name));
}

/** How far consumers of the leader that wrote this status may have read; null = it had no logical slots. */
export function furthestRead({ optime, slots, extras }: Status): Lsn | null {
  const published = [...slots.values()].reduce(maxLsn, optime);
  if (extras?.ceiling != null) return maxLsn(published, extras.ceiling);
  // Patroni and an old slotkeeper publish no ceiling. Nor does a leader that has lost its slots, whose copies are still kept.
  const hadSlots = extras === null ? slots.size > 0 : extras.logical.size + extras.lost.size > 0;
  return hadSlots ? published + leastAheadBytes : null;
}

/** The same with what that leader has reported to this member while it had no Consul. */
export function readOfLeader({ memory }: View, status: Status | null): Lsn | null {
  const reported = failsafeCeiling(memory);
  const published = status === null ? null : furthestRead(status);
  return maxKnownLsn(reported, published);
}

/** The position that a standby must pass if it is promoted now, before clients may write. Null = none, or it is too far ahead. */
export function dueAtPromotion(view: View): Lsn | null {
  const look = freshLook(view.local);
  const isUnknown = isStatusLost(view) || (view.memory.lastStatus === null && succeedsUnknownLeader(view));
  if (look !== null && isUnknown && hasConsumerSlots(look)) {
    const highestCeiling = endOfWal(look) + mostAheadBytes;
    return maxKnownLsn(highestCeiling, readOfConsumers(view));
  }
  const timeline = look?.timeline;
  return dueHere(view, (status, read, lsn) =>
    readBefore(status, read, presentSuccession(view, status), timeline === undefined ? null : { timeline, lsn }),
  );
}

/** The position that the latest successor skips to, or else the next one will; null = this standby has passed it. */
export function dueOfSuccessor(view: View): Lsn | null {
  return dueHere(view, (status, read) => {
    const successors = successorsOf(view, status);
    return readBefore(status, read, successionAt(successors, successors.length - 1), null);
  });
}

function dueHere(view: View, withSuccessors: (status: Status, read: Lsn, end: Lsn) => Lsn): Lsn | null {
  const read = readOfConsumers(view);
  if (read === null) return null;
  const status = view.memory.lastStatus;
  const end = endOfWal(freshLook(view.local));
  const due = status === null ? read : withSuccessors(status, read, end);
  return due > end ? due : null;
}

/** How far the consumers of the last leader may have read, by the estimate or the operator's word; null = there were none. */
function readOfConsumers(view: View): Lsn | null {
  return maxKnownLsn(estimateWithinReach(view), requestedBeyond(view));
}

/** Null = there were no consumers, or the leader's position comes from other data. */
function estimateWithinReach(view: View): Lsn | null {
  const reach = endOfWal(freshLook(view.local)) + mostPassedBytes;
  const ofLeader = readOfLeader(view, view.memory.lastStatus);
  if (isPast(ofLeader, reach)) return null;
  const ofOtherSite = estimatedBeyond(view);
  if (ofOtherSite === null) return ofLeader;
  return maxKnownLsn(ofLeader, minLsn(ofOtherSite, reach));
}

/**
 * Where this standby's WAL ends. A promotion needs a standby that answers, and such a standby always has a replay position.
 * Without one, no position counts as passed.
 */
function endOfWal(look: ServerLook | null): Lsn {
  const end = look === null ? null : furthestOf(look);
  return end ?? startOfWal;
}

/** What `dueAtPromotion` is derived from, for a promotion that gets further than the last look at the standby (S9.18). */
export function extensionAtPromotion(view: View): SkipTarget['extension'] {
  const look = freshLook(view.local);
  const status = view.memory.lastStatus;
  const read = readOfConsumers(view);
  if (look === null || status === null || read === null) return undefined;
  return { bound: readBound(status, read, presentSuccession(view, status)), atMost: furthestSkip(look) };
}

/** The position that a promotion skips to: `dueAtPromotion` as far as the disk allows, unless the skip would cost a slot. */
export function beyondAtPromotion(view: View): Lsn | null {
  const look = freshLook(view.local);
  const due = dueAtPromotion(view);
  if (look === null || due === null) return due;
  const beyond = withinFreeSpace(look, due);
  return beyond > endOfWal(look) && slotsLostBySkip(look, beyond).length === 0 ? beyond : null;
}

/** Whether this primary must still move its WAL past a position that a consumer may have. */
export type Passing =
  | { readonly kind: 'none' }
  | { readonly kind: 'due'; readonly beyond: Lsn }
  /** Consumers with such a position skip what commits below it. */
  | { readonly kind: 'impossible'; readonly beyond: Lsn; readonly why: Reason };

/** The skip that a running primary still owes, because somebody else has promoted it, or its agent died during the promotion. */
export function passingOf(view: View): Passing {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || look.currentLsn === null) return { kind: 'none' };
  const claimed = [...view.memory.positions.ahead.values()];
  const beyond = maxKnownLsn(readOfFormerLeaders(view, look), ...claimed);
  const requested = requestedBeyond(view);
  const isRequestAhead = requested !== null && requested > look.currentLsn;
  // The operator has vouched for this distance.
  if (isRequestAhead && unpassableBecause(view.failures, look, requested) === null)
    return { kind: 'due', beyond: requested };
  if (beyond === null || beyond <= look.currentLsn) return { kind: 'none' };
  const bytes = beyond - look.currentLsn;
  const why: Reason | null =
    bytes > mostPassedBytes
      ? { code: 'positions_out_of_reach', bytes }
      : unpassableBecause(view.failures, look, beyond);
  return why === null ? { kind: 'due', beyond } : { kind: 'impossible', beyond, why };
}

/** How far the consumers of earlier primaries may have read; null = they had none, or the last `status` is this primary's own. */
function readOfFormerLeaders(view: View, look: ServerLook): Lsn | null {
  const { memory, local } = view;
  const status = memory.lastStatus;
  if (status === null) return null;
  // On the same timeline this is the same server, which has everything that its consumers have read. Patroni publishes no timeline.
  const isOfFormer = status.extras === null ? memory.promotion !== null : status.extras.timeline < look.timeline;
  const read = isOfFormer ? readOfLeader(view, status) : null;
  const branch = local.history?.timeline === look.timeline ? local.history.switches.at(-1) : undefined;
  return read === null ? null : readBefore(status, read, ownSuccession(view, status), branch ?? null);
}

function unpassableBecause(failures: ReadonlyMap<string, Failure>, look: ServerLook, beyond: Lsn): Reason | null {
  if (!look.privileges.switchWal) return { code: 'no_privilege_to_pass' };
  const limited = skipLimitedBecause(look, beyond);
  if (limited !== null) return limited;
  const failure = failures.get('pass_positions');
  return failure !== undefined && failure.count >= mostAttempts
    ? { code: 'told', as: null, text: failure.message }
    : null;
}

/** Why clients can't use this primary for the moment; null = they can. */
export function closedBecause(view: View): Reason | null {
  const kind = view.running.get('server')?.action.kind;
  const isUnderWay = kind === 'promote' || kind === 'pass_positions';
  const isReadOnly = freshLook(view.local)?.settings.closedToWriters === true;
  const isClosed = isUnderWay || isReadOnly || passingOf(view).kind === 'due';
  return isClosed ? { code: 'positions_to_pass' } : null;
}

/** Updates the memory after a look; `before`: the previous look. */
export function positionsAfterLook(view: View, before: ServerLook | null, look: ServerLook): PositionMemory {
  const known = view.memory.positions;
  const end = look.currentLsn;
  if (look.role === 'standby' || end === null) return noPositions;
  const isSamePrimary = before?.role === 'primary' && before.timeline === look.timeline;
  const ahead = new Map<string, Lsn>();
  // A look reads the end of the WAL before the slots. So only positions from the previous look are certainly beyond it.
  if (isSamePrimary) {
    for (const [name, claimed] of claimedPositions(before)) if (claimed > end) ahead.set(name, claimed);
  }
  // A WAL switch moves the position without writing anything. Our own skip must not enlarge the next one.
  const written = look.paddingBytes === undefined ? end : end - look.paddingBytes;
  const pace = paceAfter(view.nowMs, closedBecause(view) === null ? known.pace : null, written);
  const kept = isSamePrimary ? known : noPositions;
  return { ...kept, pace, ahead };
}

function paceAfter(nowMs: number, before: PositionMemory['pace'], end: Lsn): PositionMemory['pace'] {
  if (before === null || end < before.lsn) return { lsn: end, atMs: nowMs, bytesPerSecond: 0 };
  const bytes = Number(end - before.lsn);
  const tookMs = nowMs - before.atMs;
  if (tookMs >= paceOverMs) return { lsn: end, atMs: nowMs, bytesPerSecond: (bytes * 1_000) / tookMs };
  // The rate rises at once when a burst begins.
  return { ...before, bytesPerSecond: Math.max(before.bytesPerSecond, bytes) };
}

/** If clients could write before the WAL had passed the positions, consumers that were ahead have skipped those changes. */
export function positionsAfterOutcome(view: View, outcome: Extract<Outcome, { kind: 'done' }>): PositionMemory {
  const known = view.memory.positions;
  if (isDone('check_window', outcome.done))
    return { ...known, checked: [...known.checked, { ...outcome.done.action.range, commits: outcome.done.result }] };
  if (!isDone('pass_positions', outcome.done)) return known;
  const wasWritable = view.local.look?.settings.closedToWriters === false;
  const { promotion } = view.memory;
  if (!wasWritable || promotion === null) return known;
  const skipped = new Map(known.skipped);
  // The last look at the standby may miss its newest WAL. `slot_history` decides later where that ended.
  for (const [name, read] of readBeyond(promotion)) skipped.set(name, { read, to: outcome.done.result.before });
  return { ...known, skipped };
}

/** The slots whose consumers have certainly read more than the promoted server had, with their positions. */
export function readBeyond({ before }: Promotion, end: Lsn | null = before.reached): ReadonlyMap<string, Lsn> {
  return new Map([...before.published].filter(([, position]) => end !== null && position > end));
}

/** How far consumers of the other site may have read by now; null = this cluster does not follow that site's slots. */
export function estimatedBeyond({ memory, nowWallMs }: View): Lsn | null {
  const status = memory.lastStatus;
  return status === null ? null : boundOfSite(status, nowWallMs, remotePrimaryAnswer(memory)?.atWallMs);
}

/** The position of `promote-cluster --beyond`. It applies until the promoted server has published its own timeline. */
function requestedBeyond({ consul, memory }: View): Lsn | null {
  const request = consul.keys?.slotRequests?.value?.beyond;
  if (request === undefined || request.lsn === startOfWal) return null;
  return request.timeline === memory.lastStatus?.extras?.timeline ? request.lsn : null;
}
