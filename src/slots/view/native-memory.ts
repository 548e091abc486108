import { equal } from '../../base/equal.ts';
import { onceForEach, onceForEachPair } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import type { Outcome } from '../../domain/action.ts';
import { leaderName } from '../../domain/cluster.ts';
import { hasReached, type Lsn } from '../../domain/lsn.ts';
import type { IdleSlot, IdleSlotMove, NativeMemory, SyncedFrom, SyncedSlotFlaw } from '../../domain/native.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import {
  findSlot,
  type FollowedSlot,
  followedSlots,
  freshLook,
  isTouched,
  isTransient,
  logicalSlots,
  ownUpstream,
  syncedSlots,
} from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
import { copiesToHandOver, nativeSince, templatesSince } from './method.ts';
import { awaitedNativeSlots, isCascade, isOnTimeline, missingNativeSettings, nativeSettings } from './native.ts';

export function noNativeMemory(nowMs: number): NativeMemory {
  return {
    timeline: null,
    synced: new Map(),
    waiting: { slots: new Map(), sinceMs: nowMs },
    waitingFor: { starts: '', sinceMs: nowMs },
    syncedAtMs: null,
    hasPassedTrial: false,
    behindSinceMs: null,
    settings: new Map(),
    cascadeUntilMs: null,
    cascadeSinceMs: null,
    hasFollowedLeader: false,
    marked: [],
    unread: new Map(),
    idle: new Map(),
  };
}

export function nativeAfterOutcome(view: View, outcome: Extract<Outcome, { kind: 'done' }>): NativeMemory {
  const { native } = view.memory;
  const { action, result } = outcome.done;
  switch (action.kind) {
    case 'alter_settings':
      return withChanged(
        native,
        action.changes.filter(({ value }) => value !== null).map(({ name }) => name),
        view.nowMs,
      );
    case 'set_upstream_database':
      return withChanged(native, ['dbname in primary_conninfo'], view.nowMs);
    case 'sync_slots':
      return { ...native, syncedAtMs: view.nowMs };
    case 'try_sync':
      return { ...native, hasPassedTrial: true };
    case 'create_logical_slot':
      return typeof result === 'bigint'
        ? { ...native, unread: new Map(native.unread).set(action.slot, result) }
        : native;
    case 'check_drained':
    case 'drop_slot': {
      const slot = native.idle.get(action.slot);
      if (slot === undefined) return native;
      return { ...native, idle: new Map(native.idle).set(action.slot, { ...slot, isDrained: result === true }) };
    }
    case 'move_idle_slot': {
      const isUnread = native.unread.has(action.slot) && typeof result === 'bigint';
      const unread = isUnread ? new Map(native.unread).set(action.slot, result) : native.unread;
      const slot = native.idle.get(action.slot);
      // The move itself makes the slot active, so a poll during it finds that the slot is not idle.
      if (slot === undefined) return { ...native, unread };
      const { waiting } = action;
      const count = attemptsFor(waiting, slot.tried) + 1;
      const tried = { count, atMs: view.nowMs, moved: result !== null, waiting };
      return { ...native, unread, idle: new Map(native.idle).set(action.slot, { ...slot, tried }) };
    }
    default:
      return native;
  }
}

/**
 * How many times the slot was moved for these waiting standbys. A new standby, or a new template on one, restarts the count,
 * since it may need another move.
 */
export function attemptsFor(waiting: readonly string[], tried: IdleSlotMove | null): number {
  return tried === null || waiting.some((one) => !tried.waiting.includes(one)) ? 0 : tried.count;
}

function withChanged(native: NativeMemory, names: readonly string[], nowMs: number): NativeMemory {
  const settings = new Map(native.settings);
  for (const name of names) if (nativeSettings.some((one) => one === name)) settings.set(name, nowMs);
  return { ...native, settings };
}

export function rememberNative(view: View): View {
  const look = freshLook(view.local);
  if (look === null || (look.role === 'standby' && majorOf(look.versionNum) < templatesSince)) return view;
  const native = look.role === 'standby' ? onStandby(view, look) : onPrimary(view, look);
  return { ...view, memory: { ...view.memory, native } };
}

/**
 * After a change of the primary, a standby streams from the former one for a moment, which does not make it a cascading standby.
 * A standby that has never streamed from a leader in this run counts as cascading at once.
 */
const repointedWithinMs = 5_000;

function cascadeAfter(view: View): Pick<NativeMemory, 'cascadeSinceMs' | 'cascadeUntilMs' | 'hasFollowedLeader'> {
  const { cascadeSinceMs, cascadeUntilMs, hasFollowedLeader } = view.memory.native;
  if (!isCascade(view)) {
    const { keys } = view.consul;
    const followsLeader = keys !== null && leaderName(keys) !== null && ownUpstream(view) === leaderName(keys);
    return { cascadeSinceMs: null, cascadeUntilMs, hasFollowedLeader: hasFollowedLeader || followsLeader };
  }
  const sinceMs = cascadeSinceMs ?? view.nowMs;
  const isLasting = !hasFollowedLeader || view.nowMs - sinceMs >= repointedWithinMs;
  return { cascadeSinceMs: sinceMs, cascadeUntilMs: isLasting ? view.nowMs : cascadeUntilMs, hasFollowedLeader };
}

function onStandby(view: View, look: ServerLook): NativeMemory {
  const unset = new Set<string>(missingNativeSettings(look));
  const settings = new Map([...view.memory.native.settings].filter(([name]) => unset.has(name)));
  const before: NativeMemory = {
    ...{ ...view.memory.native, ...cascadeAfter(view), settings },
    ...{ marked: [], unread: new Map(), idle: new Map() },
  };
  if (majorOf(look.versionNum) < nativeSince) return before;
  const followed = followedSlots(view);
  // The primary's slots are unknown for the moment. What was learnt under this primary still holds later.
  if (followed === null || !isOnTimeline(view.consul, look)) return before;
  const mayBeSynced = syncedSlots(look).length === 0 ? [] : followed;
  const isSame = before.timeline === look.timeline;
  const awaited = awaitedNativeSlots(view, look);
  const slots = new Map(awaited.map((slot) => [slot.name, stateOf(look, slot)]));
  const starts = awaited.map(startOf).join(', ');
  return {
    ...before,
    timeline: look.timeline,
    hasPassedTrial: before.hasPassedTrial && isSame && copiesToHandOver(view, look).length > 0,
    synced: syncedAfter(view, look, mayBeSynced, isSame ? before : noNativeMemory(view.nowMs)),
    waiting: isSame && equal(slots, before.waiting.slots) ? before.waiting : { slots, sinceMs: view.nowMs },
    waitingFor: isSame && starts === before.waitingFor.starts ? before.waitingFor : { starts, sinceMs: view.nowMs },
    behindSinceMs: isBehind(look, mayBeSynced) ? (before.behindSinceMs ?? view.nowMs) : null,
  };
}

/** Whether PostgreSQL has not advanced a slot although the WAL for it is here. */
function isBehind(look: ServerLook, followed: readonly FollowedSlot[]): boolean {
  return followed.some(({ name, position }) => {
    const local = findSlot(look, name);
    if (local?.type !== 'logical' || !local.synced || local.confirmedFlushLsn === null) return false;
    return local.confirmedFlushLsn < position && hasReached(look.receivedLsn, position);
  });
}

function stateOf(look: ServerLook, { name }: FollowedSlot): SyncedSlotFlaw {
  const slot = findSlot(look, name);
  if (slot === undefined) return 'missing';
  return slot.temporary ? 'temporary' : 'unproven';
}

/** Where a slot begins on the primary. Once that changes, PostgreSQL may be able to take it over. */
function startOf({ name, report }: FollowedSlot): string {
  return `${name} ${report.restartLsn ?? '-'} ${report.catalogXmin ?? '-'}`;
}

/**
 * PostgreSQL synchronises positions before they are published, so for a moment a slot may be past the published one. What counts
 * is the position where it was first seen. It is not ahead once the published position has reached that one. The same holds once
 * PostgreSQL has moved or created the slot since, because it never passes the primary's slot.
 */
function syncedAfter(
  { nowMs, consul }: View,
  look: ServerLook,
  followed: readonly FollowedSlot[],
  before: NativeMemory,
): ReadonlyMap<string, SyncedFrom> {
  const synced = new Map<string, SyncedFrom>();
  for (const slot of followed) {
    const local = findSlot(look, slot.name);
    if (local?.type !== 'logical' || !local.synced || local.confirmedFlushLsn === null) continue;
    const position = local.confirmedFlushLsn;
    const { incarnation, twoPhase } = slot.report;
    const known = before.synced.get(slot.name);
    const isSeenMade = known === undefined && before.waiting.slots.has(slot.name);
    // PostgreSQL never moves a slot back, so a slot at an earlier position is a file copy that has replaced the known one.
    const isKnown = known?.incarnation === incarnation && known.position <= position;
    const from: SyncedFrom = isKnown ? known : { incarnation, position, sinceMs: nowMs, isConfirmed: isSeenMade };
    const isConfirmed = from.isConfirmed || position > from.position || from.position <= slot.position;
    const twoPhaseBy = from.twoPhaseBy ?? (twoPhase ? currentStatus(consul.keys)?.optime : null) ?? null;
    synced.set(slot.name, twoPhaseBy === null ? { ...from, isConfirmed } : { ...from, isConfirmed, twoPhaseBy });
  }
  return synced;
}

function onPrimary(view: View, look: ServerLook): NativeMemory {
  const before = view.memory.native;
  const unused = unusedPositions(look);
  const idle = isCurrent(before.idle, unused)
    ? before.idle
    : new Map(unused.map(({ name, position }) => [name, idleAfter(view, name, position)]));
  const unread = new Map([...before.unread].filter(([name, position]) => isUnread(view, look, name, position)));
  return { ...noNativeMemory(before.waiting.sinceMs), idle, unread, marked: markedBefore(view.memory, look) };
}

type Unused = Pick<FollowedSlot, 'name' | 'position'>;

const unusedPositions = onceForEach((look: ServerLook): readonly Unused[] => {
  const unused: Unused[] = [];
  for (const slot of logicalSlots(look))
    if (!slot.active && !isTransient(slot) && slot.confirmedFlushLsn !== null)
      unused.push({ name: slot.name, position: slot.confirmedFlushLsn });
  return unused;
});

const isCurrent = onceForEachPair(
  (idle: NativeMemory['idle'], unused: readonly Unused[]): boolean =>
    idle.size === unused.length && unused.every(({ name, position }) => idle.get(name)?.position === position),
);

/** While one of our own actions uses the slot, it may be active or move. */
function isUnread(view: View, look: ServerLook, name: string, position: Lsn): boolean {
  if (isTouched(view, name)) return true;
  const slot = findSlot(look, name);
  return slot?.type === 'logical' && !slot.active && slot.confirmedFlushLsn === position;
}

function idleAfter(view: View, name: string, position: IdleSlot['position']): IdleSlot {
  const before = view.memory.native.idle.get(name);
  if (before?.position === position) return before;
  // Somebody moved the slot, so it is not known whether changes wait for its consumer now.
  const tried = before?.tried ?? null;
  return { position, sinceMs: view.nowMs, tried: tried === null ? null : { ...tried, moved: true } };
}

/**
 * A copy from a template on a cascading standby lacks the `failover` mark. After a promotion there, the slots get back the marks
 * that were published before. A mark that somebody removes later stays removed.
 */
function markedBefore(memory: Memory, look: ServerLook): readonly string[] {
  const last = memory.lastStatus?.extras ?? null;
  const isPromoted = last !== null && last.timeline !== look.timeline;
  const names = isPromoted
    ? [...last.logical].filter(([, report]) => report.failover).map(([name]) => name)
    : memory.native.marked;
  const lacksMark = (name: string): boolean => {
    const slot = findSlot(look, name);
    return slot?.type === 'logical' && !slot.failover;
  };
  return names.filter(lacksMark).sort();
}
