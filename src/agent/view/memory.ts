import { onceForEach } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { isDone, type Action, type Outcome } from '../../domain/action.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Ledger } from '../../domain/local.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { isTemplateName } from '../../domain/template.ts';
import { noLeadMemory } from '../../manage/view/lead-memory.ts';
import { noRequests } from '../../manage/view/requests.ts';
import { bytesReadBy, paidUntilAfter } from '../../slots/view/allowance.ts';
import { arrivalsAfterLook } from '../../slots/view/arrivals.ts';
import { asPrimaryAfterLook } from '../../slots/view/as-primary.ts';
import { ledgerWithConsumed } from '../../slots/view/consumed.ts';
import { consumerWatchAfterLook } from '../../slots/view/consumer-watch.ts';
import { unmetDeclarations } from '../../slots/view/declarations.ts';
import { excludedBecause } from '../../slots/view/exclusion.ts';
import { withReadings } from '../../slots/view/final-positions.ts';
import { firstPositionsAtPromotion, firstPositionsBetween } from '../../slots/view/first-positions.ts';
import { standingUnderNobody, withMissedPromotion } from '../../slots/view/missed-promotion.ts';
import { noNativeMemory } from '../../slots/view/native-memory.ts';
import { olderCopyAfterLook } from '../../slots/view/older-copy.ts';
import { noPositions, positionsAfterLook, positionsAfterOutcome } from '../../slots/view/positions.ts';
import { remoteReportOf } from '../../slots/view/remote-slots.ts';
import { justCreatedAfter } from '../../slots/view/retirement.ts';
import { skipAfterStart } from '../../slots/view/skipped-wal.ts';
import { slotMemoriesAfter, unknownSlot } from '../../slots/view/slot-memory.ts';
import { gateAfterChange, gateAfterLook } from '../../slots/view/standby-gate.ts';
import { verdictsAfterLook, verdictsToRemember } from '../../slots/view/standby-verdicts.ts';
import { followedTableSyncs, readyTableSyncs } from '../../slots/view/table-syncs.ts';
import { isTemplateWanted } from '../../slots/view/templates.ts';
import {
  findSlot,
  type FollowedSlot,
  followedSlots,
  freshLook,
  logicalSlots,
  membersWaiting,
  missingAmong,
  reportsPromptly,
} from '../../turn/select.ts';
import type { CopyMemory, Memory, View } from '../../turn/view.ts';
import { commitWaitAfter } from './commit-waits.ts';

/**
 * How many writes of `status` may follow each other at once, and how many are added per second. With the member keys of three
 * members, this limits Consul to 90 writes a minute.
 */
export const statusBurst = 10;
export const statusRefillPerSecond = 1;
/**
 * Once fewer tokens are left, each write takes two, which halves the rate for a busy consumer. That does not apply in synchronous
 * mode, where standbys publish often themselves.
 */
const statusReserve = 3;

/** An idle server writes less WAL than this between two looks. */
const writtenBytes = 256n;

function isWritten(before: ServerLook, { currentLsn }: ServerLook): boolean {
  return (currentLsn ?? 0n) - (before.currentLsn ?? 0n) >= writtenBytes;
}

/** Longer than the longest wait between two copies of a slot, so that the agent always notices a loop. */
const copyForgottenMs = 2 * 3_600_000;
/** An attempt that skipped the slot caused no restart for it. So the wait for the next attempt stops growing at this count. */
const maxSkippedCount = 3;

export function noMemory(nowMs: number): Memory {
  return {
    requests: noRequests,
    lead: noLeadMemory(nowMs),
    restored: null,
    lastSkip: null,
    slots: new Map(),
    marksTimeline: null,
    movedAtMs: null,
    consumers: new Map(),
    walMovedAtMs: null,
    commitsWaitSinceMs: null,
    snapshotLoggedAtMs: null,
    awaitingSnapshot: { members: '', sinceMs: nowMs },
    uncreated: new Map(),
    justCreated: new Set(),
    native: noNativeMemory(nowMs),
    asStandby: null,
    formerSelf: null,
    promotion: null,
    firstPositions: new Map(),
    lastStatus: null,
    lastSlotHistory: [],
    membersIndex: { proven: 0, next: 0, nextAtMs: nowMs },
    templateWantedAtMs: null,
    missing: { names: '', sinceMs: nowMs },
    copies: new Map(),
    feedback: null,
    feedbackHurriedAtMs: null,
    feedbackRenewedAtMs: null,
    olderCopy: null,
    readsPaidUntilMs: -Infinity,
    gate: { slots: null, blockedSinceMs: null, lastChange: null },
    positions: noPositions,
    arrivals: null,
    consumerWatch: null,
    asPrimary: null,
    statusBudget: { tokens: statusBurst, atMs: nowMs },
    statusWrittenAtMs: null,
    memberWrittenAtMs: null,
    service: null,
    checkReportedAtMs: null,
    pastLeader: null,
  };
}

/** What newer keys add to the memory. */
export function memoryAfterKeys(view: View, keys: ClusterKeys): Memory {
  const index = membersIndexOf(keys);
  const { membersIndex } = view.memory;
  return {
    ...view.memory,
    formerSelf: view.consul.keys === null ? (keys.members.get(view.self.name)?.value ?? null) : view.memory.formerSelf,
    lastStatus: keys.status?.value ?? view.memory.lastStatus,
    justCreated: justCreatedAfter(view.memory.justCreated, keys.status?.value?.extras ?? null),
    lastSlotHistory: keys.slotHistory?.value ?? view.memory.lastSlotHistory,
    membersIndex: index === membersIndex.next ? membersIndex : { ...membersIndex, next: index, nextAtMs: view.nowMs },
  };
}

/** The highest `ModifyIndex` among the keys of standbys that other members stream from. */
function membersIndexOf(keys: ClusterKeys): number {
  const upstreams = new Set([...keys.members.values()].map((key) => key.value?.extras?.upstream ?? null));
  let highest = 0;
  for (const [name, key] of keys.members) {
    if (name !== leaderName(keys) && upstreams.has(name)) highest = Math.max(highest, key.modifyIndex);
  }
  return highest;
}

/** What a look that began at `startedAtMs` changes in the memory: movement, new slots on a primary, a promotion, a restart. */
export function memoryAfterLook(view: View, look: ServerLook, startedAtMs: number): Memory {
  const { proven, next, nextAtMs } = view.memory.membersIndex;
  const before = view.local.look;
  // A restarted server may have been rebuilt, without the settings from before.
  const changed = before?.startedAtWallMs === look.startedAtWallMs ? view.memory.feedback : null;
  const feedback =
    changed?.isSeenOn === false && look.settings.hotStandbyFeedback ? { ...changed, isSeenOn: true } : changed;
  const gate = gateAfterLook(view.memory.gate, look);
  const membersIndex = { proven: startedAtMs >= nextAtMs ? next : proven, next, nextAtMs };
  const positions = positionsAfterLook(view, before, look);
  const [arrivals, asPrimary] = [arrivalsAfterLook(view, look, startedAtMs), asPrimaryAfterLook(view, look)];
  const consumerWatch = consumerWatchAfterLook(view, look);
  const commitsWaitSinceMs = commitWaitAfter(view, look);
  const memory = {
    ...view.memory,
    feedback,
    gate,
    membersIndex,
    positions,
    arrivals,
    asPrimary,
    consumerWatch,
    commitsWaitSinceMs,
  };
  if (before !== null && before.systemIdentifier !== look.systemIdentifier) return memory;
  if (look.role === 'standby') {
    const movedAtMs = before !== null && movedSlots(before, look) ? view.nowMs : memory.movedAtMs;
    const asStandby = verdictsAfterLook(view, look);
    const olderCopy = olderCopyAfterLook(view, look);
    return { ...memory, movedAtMs, firstPositions: new Map(), promotion: null, asStandby, olderCopy };
  }
  if (before === null)
    return { ...memory, firstPositions: firstPositionsBetween(memory.firstPositions, null, look, view.ledger) };
  if (before.role === 'standby') {
    const standing = memory.asStandby ?? standingUnderNobody(view, before);
    return {
      ...memory,
      movedAtMs: view.nowMs,
      firstPositions: firstPositionsAtPromotion(before, look, view.ledger),
      promotion: standing === null ? null : { timeline: look.timeline, atWallMs: view.nowWallMs, before: standing },
    };
  }
  return {
    ...memory,
    movedAtMs: movedSlots(before, look) ? view.nowMs : memory.movedAtMs,
    walMovedAtMs: isWritten(before, look) ? view.nowMs : memory.walMovedAtMs,
    firstPositions: firstPositionsBetween(memory.firstPositions, before, look, view.ledger),
  };
}

/**
 * The ledger is read after the first look. A slot that was re-created since must be known as a new one before anything about it
 * is published.
 */
export function memoryAfterLedger({ local, memory }: View, ledger: Ledger): Memory {
  if (local.look?.role !== 'primary') return memory;
  return { ...memory, firstPositions: firstPositionsBetween(memory.firstPositions, null, local.look, ledger) };
}

/** Whether a logical slot is new or has another position. */
export function movedSlots(before: ServerLook, look: ServerLook): boolean {
  return logicalSlots(look).some((slot) => {
    const was = findSlot(before, slot.name);
    return was?.type !== 'logical' || was.confirmedFlushLsn !== slot.confirmedFlushLsn;
  });
}

export function memoryAfterStart(view: View, action: Action): Memory {
  const { memory } = view;
  if (action.kind === 'publish_status') {
    const tokens = statusTokens(view);
    const isDear = tokens < statusReserve && !reportsPromptly(view);
    return {
      ...memory,
      statusBudget: { tokens: Math.max(-1, tokens - (isDear ? 2 : 1)), atMs: view.nowMs },
      statusWrittenAtMs: view.nowMs,
    };
  }
  if (action.kind === 'publish_member') return { ...memory, memberWrittenAtMs: view.nowMs };
  if (action.kind === 'advance_logical_slot' || action.kind === 'probe_slot')
    return { ...memory, readsPaidUntilMs: paidUntilAfter(view, [action]) };
  const lastSkip = skipAfterStart(view, action);
  return lastSkip === memory.lastSkip ? memory : { ...memory, lastSkip };
}

/** Standbys could not follow a burst of writes that together move more slots than this. */
const slotsInBurst = 500;

/** Writes of `status` that are left now. */
export function statusTokens(view: View): number {
  const { tokens, atMs } = view.memory.statusBudget;
  const burst = Math.max(1, slotsInBurst / (view.memory.lastStatus?.slots.size ?? 0));
  return Math.min(statusBurst, burst, tokens + ((view.nowMs - atMs) / 1_000) * statusRefillPerSecond);
}

/** Milliseconds until the next write of `status` is allowed; 0 = now. */
export function untilTokenMs(view: View): number {
  return Math.ceil((Math.max(0, 1 - statusTokens(view)) / statusRefillPerSecond) * 1_000);
}

export function memoryAfterOutcome(view: View, outcome: Extract<Outcome, { kind: 'done' }>): Memory {
  const { memory } = view;
  const { action, result } = outcome.done;
  switch (action.kind) {
    case 'stop_server':
      return result instanceof Map ? withReadings(memory, { beforeStop: result }) : memory;
    case 'create_logical_slot':
      if (result === null || action.isUndeclared === true || isTemplateName(action.slot)) return memory;
      return { ...memory, justCreated: new Set(memory.justCreated).add(action.slot) };
    case 'copy_slots': {
      const copies = new Map(memory.copies);
      const slots = new Map(memory.slots);
      const left = typeof result === 'object' && result !== null && 'skipped' in result ? result.skipped : [];
      const skipped = new Map(left.map(({ name, why }) => [name, why]));
      const wasFree = typeof result === 'object' && result !== null && 'downMs' in result && result.downMs === 0;
      const reports = currentStatus(view.consul.keys)?.extras?.logical;
      for (const { name } of action.request.slots) {
        const triedFrom = wasFree ? (reports?.get(name)?.restartLsn ?? null) : null;
        copies.set(name, copyAfter(copies.get(name), view.nowMs, skipped.get(name) ?? null, triedFrom));
        slots.delete(name);
      }
      // A new copy may be older than what the last renewal of the feedback has protected.
      const hasCopied = typeof result === 'object' && result !== null && 'copied' in result && result.copied.length > 0;
      return { ...memory, copies, slots, feedbackRenewedAtMs: hasCopied ? null : memory.feedbackRenewedAtMs };
    }
    case 'probe_slot': {
      const tookMs = isDone('probe_slot', outcome.done) ? outcome.done.result.readMs : 0;
      const { target } = action;
      const readBytes = bytesReadBy(view, action);
      const lastAdvance = { endedAtMs: outcome.endedAtMs, tookMs, target, reached: target, readBytes };
      const slot = { ...(memory.slots.get(action.slot) ?? unknownSlot), lastAdvance };
      return { ...memory, slots: new Map(memory.slots).set(action.slot, slot) };
    }
    case 'bring_slots': {
      const slots = new Map(memory.slots);
      for (const { name } of action.request.slots) slots.delete(name);
      return { ...memory, slots };
    }
    case 'clone':
    case 'rewind':
      // The count of copies limits restarts, and no slot has caused a restart of this new data yet.
      return { ...memory, copies: new Map() };
    case 'hurry_feedback':
      return { ...memory, feedbackHurriedAtMs: view.nowMs };
    case 'log_standby_snapshot':
      return { ...memory, snapshotLoggedAtMs: view.nowMs };
    case 'set_feedback':
      return {
        ...memory,
        feedback: { mode: action.mode, atMs: view.nowMs, isSeenOn: false },
        feedbackRenewedAtMs: action.mode === 'off' ? view.nowMs : memory.feedbackRenewedAtMs,
      };
    case 'alter_settings':
      return { ...memory, gate: gateAfterChange(view, action) };
    case 'pass_positions':
    case 'check_window':
      return { ...memory, positions: positionsAfterOutcome(view, outcome) };
    case 'publish_slot_history':
      return { ...memory, promotion: null, formerSelf: null };
    case 'register_service':
      return { ...memory, service: { state: action.service, atMs: view.nowMs }, checkReportedAtMs: view.nowMs };
    case 'report_check':
      return result === 'unknown'
        ? { ...memory, service: null }
        : {
            ...memory,
            checkReportedAtMs: view.nowMs,
            service:
              memory.service === null
                ? null
                : { ...memory.service, state: { ...memory.service.state, slots: action.check } },
          };
    default:
      return memory;
  }
}

/** The change may be in force although its answer was lost. So the memory of the last change is no longer valid. */
export function memoryAfterFailure(memory: Memory, { kind }: Action): Memory {
  if (kind === 'set_feedback') return { ...memory, feedback: null };
  if (kind === 'promote' || kind === 'pass_positions') return { ...memory, lastSkip: null };
  return kind === 'alter_settings' ? { ...memory, gate: { ...memory.gate, lastChange: null } } : memory;
}

function copyAfter(
  before: CopyMemory | undefined,
  nowMs: number,
  skipped: string | null,
  triedFrom: Lsn | null,
): CopyMemory {
  const isForgotten = before === undefined || nowMs - before.lastAtMs > copyForgottenMs;
  const count = isForgotten ? 1 : before.count + 1;
  return {
    count: skipped === null ? count : Math.min(count, maxSkippedCount),
    lastAtMs: nowMs,
    skipped,
    triedFrom: skipped === null ? null : triedFrom,
  };
}

/** Updates the memory from the whole view after each observation. No single event is needed, so none can be missed. */
export function remember(view: View): View {
  const look = freshLook(view.local);
  const followed = followedSlots(view);
  if (look === null) return view;
  if (look.role === 'primary') return withMissedPromotion(withWaits(unfollowed(view, look), look), look);
  if (followed === null) return unfollowed(view, look);
  const marksTimeline = currentStatus(view.consul.keys)?.extras?.timeline ?? null;
  const isOtherPrimary = marksTimeline !== view.memory.marksTimeline;
  const slots = slotMemoriesAfter(view, look, [...followed, ...followedTableSyncs(view)], isOtherPrimary);
  const excluded = excludedBecause(view) !== null;
  const missing = excluded ? [] : missingAmong(followed, look);
  const names = missing.map((slot) => slot.name).join(',');
  return {
    ...view,
    ledger: ledgerWithConsumed(view.ledger, slots),
    memory: {
      ...view.memory,
      slots,
      marksTimeline,
      consumers: consumersAfter(view, followed),
      templateWantedAtMs: isTemplateWanted(view, look) ? view.nowMs : view.memory.templateWantedAtMs,
      missing: names === view.memory.missing.names ? view.memory.missing : { names, sinceMs: view.nowMs },
    },
  };
}

function consumersAfter(view: View, followed: readonly FollowedSlot[]): Memory['consumers'] {
  const before = view.memory.consumers;
  const isSame =
    followed.length === before.size && followed.every((slot) => before.get(slot.name)?.position === slot.position);
  if (isSame) return before;
  return new Map(
    followed.map(({ name, position }) => {
      const known = before.get(name);
      return [name, known?.position === position ? known : { position, movedAtMs: view.nowMs }];
    }),
  );
}

/**
 * Without the leader's `status`, for example while its agent restarts, the links can't be checked. The physical slot on the
 * upstream keeps its catalog_xmin while this server streams through it with feedback on.
 */
function unfollowed(view: View, look: ServerLook): View {
  if (view.memory.slots.size === 0) return view;
  const { hotStandbyFeedback, primarySlotName } = look.settings;
  const isKept = look.role === 'standby' && look.receiver !== null && hotStandbyFeedback && primarySlotName !== '';
  const slots = new Map(
    [...view.memory.slots].map(([name, slot]) => [
      name,
      { ...slot, ...(isKept ? {} : { protectedFrom: null, protectedSinceLsn: null }), aheadSinceMs: null },
    ]),
  );
  return { ...view, memory: { ...view.memory, slots } };
}

/** What others wait for on this primary, and since when. The agent hurries only for a limited time. */
function withWaits(view: View, look: ServerLook): View {
  const before = view.memory.uncreated;
  const uncreated = new Map<string, number>();
  for (const [name, declared] of view.config === null ? [] : unmetDeclarations(view.config, look)) {
    if (declared.type === 'logical' && findSlot(look, name) === undefined)
      uncreated.set(name, before.get(name) ?? view.nowMs);
  }
  const members = membersWaiting(view).join(',');
  const waiting = view.memory.awaitingSnapshot;
  const awaitingSnapshot = members === waiting.members ? waiting : { members, sinceMs: view.nowMs };
  return { ...view, memory: { ...view.memory, uncreated, awaitingSnapshot } };
}

const positionsOf = onceForEach(
  (followed: readonly FollowedSlot[]): ReadonlyMap<string, Lsn> =>
    new Map(followed.map((slot) => [slot.name, slot.position])),
);

/** Stores what a standby knows of its slots, for the record of a later promotion. */
export function withStanding(view: View): View {
  const look = freshLook(view.local);
  const followed = followedSlots(view);
  if (look?.role !== 'standby' || followed === null) return view;
  // A restarted agent gives up its member key before the leader key. Without that key no link to the primary can be verified.
  const { keys } = view.consul;
  if (keys?.members.has(leaderName(keys) ?? '') !== true) return view;
  // A look during a promotion can show the old role with the new timeline. Its verdicts are not those from before the promotion.
  const timeline = currentStatus(view.consul.keys)?.extras?.timeline ?? look.timeline;
  if (look.receiver === null && look.timeline > timeline) return view;
  // After a promotion, a consumer can resume on the last copy of a slot that the primary has lost.
  const lastCopies = [...(currentStatus(view.consul.keys)?.extras?.lost ?? [])]
    .filter(([name, { wasUnprotected }]) => wasUnprotected !== true && findSlot(look, name)?.type === 'logical')
    .filter(([name]) => !positionsOf(followed).has(name))
    .map(([name, { from }]) => [name, from] as const);
  const published =
    lastCopies.length === 0 ? positionsOf(followed) : new Map([...positionsOf(followed), ...lastCopies]);
  const remote = remoteReportOf(view, look);
  const tableSyncs = readyTableSyncs(view);
  const verdicts = tableSyncs.length === 0 ? view.verdicts : [...view.verdicts, ...tableSyncs];
  const asStandby = {
    timeline: look.timeline,
    ...verdictsToRemember(view, look, verdicts),
    published,
    reached: furthestOf(look),
    ...(remote === null ? {} : { remote }),
  };
  return { ...view, memory: { ...view.memory, asStandby } };
}
