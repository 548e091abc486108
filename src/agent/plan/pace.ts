import { currentStatus } from '../../cluster/members.ts';
import type { Action } from '../../domain/action.ts';
import { hasPatroni, leaderName } from '../../domain/cluster.ts';
import { parseCommitRule } from '../../domain/commit-rule.ts';
import { hasReached, maxKnownLsn } from '../../domain/lsn.ts';
import { isExcluded, type SlotVerdict } from '../../domain/slot.ts';
import { writingPollMs } from '../../domain/status-pace.ts';
import { needsFinalLook } from '../../manage/plan/race.ts';
import { untilRemoteReadMs } from '../../manage/plan/remote-slots.ts';
import { isJustInterrupted } from '../../manage/view/interruption.ts';
import { awaitsAbsentStandby, awaitsReply } from '../../manage/view/replies.ts';
import { snapshotEveryMs } from '../../slots/plan/snapshots.ts';
import { isProtectionInDoubt } from '../../slots/view/slot-memory.ts';
import type { Hold } from '../../turn/intent.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import { holdsLeader, membersWaiting, reportsPromptly } from '../../turn/select.ts';
import { leasedTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { untilTokenMs } from '../view/memory.ts';

/**
 * Milliseconds between looks while slots move, and while nothing does. The quiet pace limits how late the first movement is
 * noticed.
 */
const quickMs = 50;
const quietMs = 600;
const emptyMs = 1_000;
/** A short query between two looks finds new slots and a large amount of new WAL within this time. */
const glanceMs = 500;
/** The same for consumers and standbys. A slot that is created under load must be on the standbys within a second. */
const loadedMs = 250;
/** How long the agent looks quickly after a consumer's last movement. Most consumers confirm once a second, or rarely. */
const quickForMs = 2_000;
/** How long a primary counts as writing after its WAL has grown. */
const loadedForMs = 5_000;

/** This server may be promoted when the leader is gone, and its promotion must be noticed at once. */
const leaderlessMs = 50;
const endOfStreamMs = 25;
const settlingMs = 200;
/** How long the agent looks faster than usual for a slot that is missing or was just copied. */
const settlingForMs = 30_000;

/** When the agent looks at the local server again, in milliseconds after the last look. */
export interface LookAgain {
  /** While the server writes, or where only a look can tell whether it does. */
  readonly afterMs: number;
  /** While the server has written nothing since. */
  readonly atLatestMs: number;
  /**
   * Primary: how often a short query runs between two looks, for what can't wait. `followsConsumers`: a consumer that has moved
   * also causes a look. `followsStandbys`: so does a change among the walsenders, or unconfirmed WAL. Null = no such query.
   */
  readonly glance: {
    readonly everyMs: number;
    readonly followsConsumers: boolean;
    readonly followsStandbys: boolean;
  } | null;
}

/** An idle consumer confirms its position every ten seconds, without any new WAL. */
const confirmationMs = 15_000;

/** `stands`: how long the plan stays valid, in milliseconds. */
export function lookAgain(view: View, stands: number): LookAgain {
  const next = nextLook(view);
  const { afterMs: wantedMs, glance } = typeof next === 'number' ? { afterMs: next, glance: null } : next;
  const afterMs = Math.max(wantedMs, shortestPauseMs(view));
  const isResting = stands === longestRestMs && hasComeToRest(view);
  return { afterMs, atLatestMs: isResting ? longestRestMs : afterMs, glance };
}

const pausePerSlotMs = 0.5;

/** The cost of a look grows with the number of slots, and so does the pause after it. A change of leader is not slowed down. */
function shortestPauseMs(view: View): number {
  const { keys } = view.consul;
  if (keys === null || leaderName(keys) === null || keys.failover !== null || competesWithPatroni(view)) return 0;
  return Math.min(
    glanceMs,
    Math.floor(Math.max(view.local.look?.slots.length ?? 0, view.verdicts.length) * pausePerSlotMs),
  );
}

function hasComeToRest({ local: { look }, memory: { movedAtMs, walMovedAtMs }, nowMs }: View): boolean {
  if (look?.role === 'standby') return look.receivedLsn === null || hasReached(look.replayedLsn, look.receivedLsn);
  return nowMs - Math.max(movedAtMs ?? -Infinity, walMovedAtMs ?? -Infinity) >= confirmationMs;
}

function nextLook(view: View): number | Pick<LookAgain, 'afterMs' | 'glance'> {
  const { look, contact } = view.local;
  // PostgreSQL logs every refused login.
  if (view.nowMs - (view.local.health.lockedOutSinceMs ?? Infinity) >= emptyMs) return emptyMs;
  if (contact.kind !== 'good') return look === null ? quietMs : settlingMs;
  // The end of the promotion causes a look. Earlier ones would only start work that competes with it.
  if (view.running.get('server')?.action.kind === 'promote') return quietMs;
  const { ballot, replies } = view.memory.lead;
  if (ballot !== null) return leaderlessMs;
  if (look?.role === 'standby') return awaitsReply(replies) ? settlingMs : standbyMs(view);
  const { movedAtMs, walMovedAtMs, membersIndex } = view.memory;
  // A handover waits for the candidate's confirmation.
  if (view.nowMs - (view.memory.lead.request?.rollCall?.atMs ?? -Infinity) < quickForMs) return quickMs;
  // Standbys wait for proof that every link protects their slots. The next look gives it.
  if (membersIndex.proven !== membersIndex.next) return quickMs;
  if (awaitsNewStandby(view)) return quickMs;
  if (awaitsReply(replies)) return settlingMs;
  if (movedAtMs !== null && view.nowMs - movedAtMs < quickForMs) return whileWriting(view, quickMs);
  if (membersWaiting(view).length > 0) return Math.min(snapshotEveryMs(view), quietMs);
  if (walMovedAtMs !== null && view.nowMs - walMovedAtMs < loadedForMs) return whileWriting(view, loadedMs);
  return (currentStatus(view.consul.keys)?.extras?.logical.size ?? 0) > 0 ? quietMs : emptyMs;
}

/** A standby that replaces a silent one is listed after three looks, and commits wait until then. */
function awaitsNewStandby({ memory: { lead }, nowMs }: View): boolean {
  const { plan, atMs } = lead.configured;
  if (plan?.synchronousStandbyNames == null || nowMs - atMs >= quickForMs) return false;
  return parseCommitRule(plan.synchronousStandbyNames).names.some((name) => lead.synchronous?.get(name) !== 0n);
}

/** `movedMs`: how late a full look notices a consumer's movement while it can be published at once. */
function whileWriting(view: View, movedMs: number): ReturnType<typeof nextLook> {
  const { memory, local } = view;
  const leftMs = untilTokenMs(view);
  // If commits or consumers wait for standbys, a dead standby must be noticed soon.
  const followsStandbys =
    memory.gate.slots !== null || local.look?.settings.synchronousStandbyNames !== '' || reportsPromptly(view);
  if ((followsStandbys && !areStandbysSteady(view)) || view.consul.keys?.failover != null)
    return leftMs === 0 ? movedMs : loadedMs;
  return {
    // The budget for writes counts from now, the next look from the last one. An earlier look could not be published.
    afterMs: leftMs === 0 ? writingPollMs : leftMs + view.nowMs - (local.lookedAtMs ?? view.nowMs),
    glance: {
      everyMs: leftMs === 0 || followsStandbys ? loadedMs : glanceMs,
      followsConsumers: leftMs === 0,
      followsStandbys,
    },
  };
}

/** Whether a short query would show every change of the standbys that the leader waits for. */
function areStandbysSteady(view: View): boolean {
  return isLeaderSettled(view) && !awaitsAbsentStandby(view.memory.lead.replies);
}

/**
 * A Patroni asks each standby for its position as soon as the leader is gone. If the answer came from an old look, it would
 * promote itself with less WAL than this standby has.
 */
function competesWithPatroni({ self, local, consul: { keys } }: View): boolean {
  return self.ha === 'manage' && local.look?.role === 'standby' && keys !== null && hasPatroni(keys);
}

/** A standby acts on what it reads from Consul. It looks often only until its own actions are done. */
function standbyMs(view: View): number {
  const { keys } = view.consul;
  if (needsFinalLook(view) || isProtectionInDoubt(view)) return 0;
  if (competesWithPatroni(view)) return leaderlessMs;
  if (isJustInterrupted(view)) return awaitsEndOfStream(view.memory.lead) ? endOfStreamMs : settlingMs;
  if (keys !== null && leaderName(keys) === null) return leaderlessMs;
  const { missing, copies, native } = view.memory;
  const begunAtMs = [...copies.values()].map(({ lastAtMs }) => lastAtMs);
  if (missing.names !== '') begunAtMs.push(missing.sinceMs);
  if (native.waiting.slots.size > 0) begunAtMs.push(native.waiting.sinceMs);
  if (begunAtMs.some((atMs) => view.nowMs - atMs < settlingForMs)) return settlingMs;
  // Without a Raft index, it takes a look to free the lane of an action.
  const holdsLane = [...view.unconfirmed.values()].some(({ index }) => index === null);
  return holdsLane || reportsPromptly(view) || !isFollowingClosely(view) ? emptyMs : longestRestMs;
}

/** An election needs the end of the old stream, and so does the reconnection to a restarted leader. */
function awaitsEndOfStream({ streamless, followed, interruption }: LeadMemory): boolean {
  return streamless === null && (followed?.atMs ?? -Infinity) < (interruption?.sinceMs ?? -Infinity);
}

/**
 * Whether this standby has replayed what the leader has published, and its slots are where they should be. Then looks can be
 * rare.
 */
function isFollowingClosely({ consul, local: { look }, memory, verdicts }: View): boolean {
  const optime = currentStatus(consul.keys)?.optime ?? null;
  if (look?.receiver?.status !== 'streaming' || optime === null || verdicts.some(isUnready)) return false;
  const end = maxKnownLsn(optime, look.receivedLsn);
  if (look.replayedLsn === null || end - look.replayedLsn >= nearBytes) return false;
  return [...memory.slots.values()].every(
    ({ lastAdvance }) => lastAdvance === null || lastAdvance.reached >= lastAdvance.target,
  );
}

/** Health checks test for a lag of several megabytes at least. */
const nearBytes = 1024n * 1024n;

/** How late the agent notices what only the passing of time changes: while nothing waits, and while something does. */
const longestRestMs = 5_000;
const waitingRestMs = 1_000;

/**
 * How long a plan stays valid while observations only confirm what is known (`confirmed.ts`). 0 = plan after every observation,
 * because something is under way or a deadline may come.
 */
export function standsForMs(view: View, actions: readonly Action[], holds: readonly Hold[]): number {
  if (actions.length > 0 || !isSettled(view) || (holdsLeader(view) && !isLeaderSettled(view))) return 0;
  if (competesWithPatroni(view) || isProtectionInDoubt(view)) return 0;
  const isWaiting = holds.some(({ why }) => why.code !== 'leader_key_held') || view.verdicts.some(isUnready);
  return Math.min(isWaiting ? waitingRestMs : longestRestMs, untilRemoteReadMs(view));
}

function isUnready({ verdict }: SlotVerdict): boolean {
  return verdict.kind !== 'ready' && !isExcluded({ verdict });
}

/** Whether somebody leads, Consul and PostgreSQL answer, nothing is under way, and no operator has a request. */
function isSettled({ consul, session, local, running, unconfirmed, failures, memory, nowMs }: View): boolean {
  const { keys } = consul;
  const areReached = consul.contact.kind === 'good' && local.contact.kind === 'good' && session.kind === 'held';
  if (!areReached || keys === null || leaderName(keys) === null || keys.failover !== null) return false;
  if (running.size + unconfirmed.size > 0 || keys.initialize?.session != null) return false;
  const { requests, lead, restored, promotion, missing, native, copies } = memory;
  const { scheduled, restart, reload, reinitialize } = requests;
  if ((scheduled ?? restart ?? reload ?? reinitialize ?? restored ?? promotion) !== null) return false;
  const { agreement, acceptance } = lead.failsafe;
  if ((agreement ?? acceptance ?? lead.starving ?? lead.ballot) !== null) return false;
  // A failed action may no longer be wanted when its next attempt is due.
  const begunAtMs = [...copies.values(), ...failures.values()].map(({ lastAtMs }) => lastAtMs);
  if (missing.names !== '') begunAtMs.push(missing.sinceMs);
  if (native.waiting.slots.size > 0) begunAtMs.push(native.waiting.sinceMs, native.waitingFor.sinceMs);
  return begunAtMs.every((atMs) => nowMs - atMs >= settlingForMs);
}

/** Whether a leader leads by its lease, and every standby streams from its proper upstream. */
function isLeaderSettled(view: View): boolean {
  const { gate, lead, membersIndex } = view.memory;
  const isOwed = [...(gate.slots?.values() ?? [])].some(({ owes, out }) => owes !== null || out !== null);
  const isCatchingUp = [...(lead.synchronous?.values() ?? [])].some((from) => from !== 0n);
  if (awaitsReply(lead.replies) || lead.quorum.proof?.isComplete === false) return false;
  const isLeading = view.self.ha === 'observe' || leasedTerm(view) !== null;
  const isProven = membersIndex.proven === membersIndex.next;
  return isLeading && !isOwed && !isCatchingUp && isProven && membersWaiting(view).length === 0;
}
