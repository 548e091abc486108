import { backoffMs, fractionOf } from '../../base/backoff.ts';
import { mayDropFailoverSlots } from '../../cluster/patroni-election.ts';
import type { Action } from '../../domain/action.ts';
import { leaderName, noKeys } from '../../domain/cluster.ts';
import type { CopyRequest } from '../../domain/local.ts';
import { hasReached } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { serverLists } from '../../domain/url.ts';
import { majorOf, versionText } from '../../domain/version.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, type FollowedSlot, freshLook, ownUpstream, sessionId } from '../../turn/select.ts';
import type { LocalView, View } from '../../turn/view.ts';
import { wouldPauseCommits } from '../view/commit-pause.ts';
import { mayRestartFor, methodOf, whyNoRestart } from '../view/method.ts';
import { followsRemoteSlots, remoteUpstream } from '../view/standby-cluster.ts';
import { hasRoom, retentionObstacle, roomReason } from './budget.ts';
import { mayStart } from './may-start.ts';
import { withoutOtherReplica } from './other-replica.ts';

/** New slots are collected for this long, so that slots created together cost only one restart. */
const batchMs = 300;
/** How long a standby waits for its upstream to get the slots first. */
const upstreamTimeoutMs = 10_000;
/** The wait before the same slot is copied again, so that it can't restart a standby in a loop. */
const recopyBackoff = { firstMs: 10_000, factor: 4, maxMs: 3_600_000 };

/**
 * Plans the file copy: which slots, when, and whose turn it is. A lock in Consul makes standbys take turns, so that only one of a
 * scope is down at a time. The turn is given back when there is nothing to copy now.
 */
export function planCopy(
  view: View,
  look: ServerLook,
  missing: readonly FollowedSlot[],
  damaged: readonly FollowedSlot[],
): readonly Intent[] {
  const due: FollowedSlot[] = [];
  const held: Intent[] = [];
  let added = 0;
  for (const slot of [...missing, ...damaged]) {
    if (slot.report.invalidation !== null) continue;
    const isNew = missing.includes(slot);
    const why = notYet(view, look, slot) ?? (isNew && !hasRoom(look, added + 1) ? roomReason(look) : null);
    if (why !== null) {
      held.push(hold(`slot ${slot.name}`, why));
      continue;
    }
    due.push(slot);
    if (isNew) added += 1;
  }
  if (due.length === 0) return held;
  const subject = `copy of ${due.map((slot) => slot.name).join(', ')}`;
  const obstacle = obstacleOf(view, look);
  if (obstacle !== null) return [hold(subject, obstacle), ...held];
  const url = primaryUrl(view);
  if (url === null) return [hold(subject, { code: 'no_leader_url' }), ...held];
  if (missing.length > 0 && view.nowMs - view.memory.missing.sinceMs < batchMs) return held;
  const upstream = upstreamWithout(view, missing);
  if (upstream !== null) return [hold(subject, { code: 'upstream_first', upstream }), ...held];
  const copy = copyAction(view, look, url, due, damaged);
  // During the back-off after a failure, the turn is free for other standbys.
  const answer = mayStart(view, copy);
  if (answer.kind === 'wait') return [hold(subject, answer.why), ...held];
  const turn = restartTurnOf(view);
  switch (turn.kind) {
    case 'ours':
      return [act(copy), ...held];
    case 'free':
      return [act({ kind: 'take_turn', session: turn.session }), ...held];
    case 'unavailable':
      return [hold(subject, turn.why), ...held];
  }
}

function copyAction(
  view: View,
  look: ServerLook,
  primaryUrl: string,
  due: readonly FollowedSlot[],
  damaged: readonly FollowedSlot[],
): Action {
  return {
    kind: 'copy_slots',
    session: sessionId(view.session) ?? '',
    request: {
      primaryUrl,
      slots: due.map((slot) => ({
        name: slot.name,
        database: slot.report.database,
        plugin: slot.report.plugin,
        incarnation: slot.report.incarnation,
        ...marksOf(view, look, slot),
      })),
      replace: due.filter((slot) => damaged.includes(slot)).map((slot) => slot.name),
    },
  };
}

/**
 * Each copy that Patroni drops costs another restart. Where it would drop one for its `failover` mark, the copy lacks the mark, like
 * one from the template, and gets it after a promotion. Elsewhere it keeps the mark, so that the gate applies from the promotion on.
 */
function marksOf(
  view: View,
  look: ServerLook,
  slot: FollowedSlot,
): Pick<CopyRequest['slots'][number], 'synced' | 'unmarked'> {
  if (methodOf(view, look, slot) === 'native') return { synced: true };
  return slot.report.failover && mayDropFailoverSlots(view.consul.keys ?? noKeys) ? { unmarked: true } : {};
}

/** Without `ignore_slots`, Patroni keeps only the slots that it copies itself, and those with the `failover` mark. */
function wouldPatroniDrop(view: View, look: ServerLook, slot: FollowedSlot): boolean {
  const patroni = configOf(view)?.patroni;
  if (patroni?.dropsCopies !== true || patroni.copies.includes(slot.name)) return false;
  return !slot.report.failover || marksOf(view, look, slot).unmarked === true;
}

/** Why this slot is left out of the next copy; null = it is included. One slot's problem must not delay the others (S5). */
function notYet(view: View, look: ServerLook, slot: FollowedSlot): Reason | null {
  if (mayRestartFor(view, look) && wouldPatroniDrop(view, look, slot))
    return {
      code: 'could_not_be_copied',
      message: 'Patroni would drop the copy, because ignore_slots does not cover it',
    };
  const copies = view.memory.copies.get(slot.name);
  if (copies !== undefined) {
    const hasMoved = copies.triedFrom !== null && copies.triedFrom !== slot.report.restartLsn;
    const count = hasMoved ? 1 : copies.count;
    // Slots that were copied together become due together, so that they share the next restart too.
    const waitMs = backoffMs(recopyBackoff, count, fractionOf(view.self.name));
    if (view.nowMs - copies.lastAtMs < waitMs)
      return copies.skipped === null
        ? { code: 'copied_lately' }
        : { code: 'could_not_be_copied', message: copies.skipped };
  }
  const { restartLsn } = slot.report;
  return notReplayed(look, slot) ?? (restartLsn === null ? null : retentionObstacle(look, restartLsn));
}

/** Why a copy that has been prepared may no longer stop the server; null = it may. The preparation can take minutes. */
export function obstacleAtStop(view: View): Reason | null {
  // An earlier poll does not show how much WAL the restart would replay.
  const look = freshLook(view.local);
  if (look === null) return { code: 'could_not_be_copied', message: 'the last poll of this server has failed' };
  return obstacleOf(view, look);
}

/** Why no copy can be made now; null = it can. */
function obstacleOf(view: View, look: ServerLook): Reason | null {
  const config = configOf(view);
  if (config === null) return { code: 'no_config' };
  const impossible = whyNoRestart(look);
  if (impossible !== null) return { code: 'could_not_be_copied', message: impossible };
  if (!mayRestartFor(view, look)) return { code: 'restart_forbidden' };
  if (config.pause) return { code: 'paused' };
  // The leader and the turn may have changed since Consul last answered.
  if (view.consul.contact.kind !== 'good') return { code: 'consul_silent' };
  if (look.settings.primarySlotName === '') return { code: 'no_primary_slot_name' };
  if (!look.settings.hotStandbyFeedback) return { code: 'feedback_not_on' };
  if (look.replayPaused) return { code: 'replay_paused' };
  const others = withoutOtherReplica(view);
  if (others !== null) return others;
  if (wouldPauseCommits(view, look) !== false) return { code: 'commits_would_wait' };
  const primary =
    view.consul.keys?.members.get(leaderName(view.consul.keys) ?? '')?.value?.extras?.serverVersionNum ?? null;
  if (primary !== null && majorOf(primary) !== majorOf(look.versionNum)) {
    return { code: 'other_major', here: versionText(look.versionNum), primary: versionText(primary) };
  }
  return null;
}

/**
 * The upstream standby, while it lacks the slots. Its restart would interrupt the stream that protects this server's catalog
 * rows, so it goes first. The wait for it is short.
 */
function upstreamWithout(view: View, missing: readonly FollowedSlot[]): string | null {
  const { keys } = view.consul;
  const upstream = ownUpstream(view);
  // In a standby cluster the leader copies the slots, too.
  const isPrimary = upstream === leaderName(keys ?? noKeys) && !followsRemoteSlots(view);
  if (keys === null || upstream === null || isPrimary) return null;
  if (view.nowMs - view.memory.missing.sinceMs >= upstreamTimeoutMs) return null;
  const there = keys.members.get(upstream)?.value?.slots;
  return missing.every((slot) => there?.get(slot.name)?.position != null) ? null : upstream;
}

/**
 * Why the slot's start is not usable here yet. The standby need not be streaming: if its upstream has just restarted, its own
 * restart is the quickest way to stream again.
 */
function notReplayed(look: ServerLook, slot: FollowedSlot): Reason | null {
  const { restartLsn } = slot.report;
  if (restartLsn !== null && hasReached(look.replayedLsn, restartLsn)) return null;
  const replayed = look.replayedLsn ?? 0n;
  return { code: 'start_not_replayed', replayed, isPaused: look.replayPaused, start: restartLsn };
}

/** Where slots are copied from; null = the leader's key does not say it yet. */
export function primaryUrl(view: View): string | null {
  const { keys } = view.consul;
  const remote = followsRemoteSlots(view) ? remoteUpstream(view) : null;
  if (remote === null) return keys?.members.get(leaderName(keys) ?? '')?.value?.connUrl ?? null;
  // In the query part, the host can also be the directory of a socket.
  return `postgres:///?${new URLSearchParams({ ...serverLists(remote) }).toString()}`;
}

type RestartTurn =
  | { readonly kind: 'ours' }
  | { readonly kind: 'free'; readonly session: string }
  | { readonly kind: 'unavailable'; readonly why: Reason };

function restartTurnOf(view: View): RestartTurn {
  const lock = view.consul.keys?.restartTurn ?? null;
  const session = sessionId(view.session);
  if (session === null) return { kind: 'unavailable', why: { code: 'no_session_for_turn' } };
  if (lock?.session == null) return { kind: 'free', session };
  if (lock.session === session) return { kind: 'ours' };
  return { kind: 'unavailable', why: { code: 'others_turn', member: lock.value } };
}

/** Gives the turn back when it is ours. */
export function giveTurn(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  if (session === null || view.consul.keys?.restartTurn?.session !== session) return [];
  return [act({ kind: 'give_turn', session })];
}

/** Whether this server was stopped for a copy and is not back. A server that refuses the connection is running. */
export function isDownForCopy(local: LocalView): boolean {
  return local.copyInterrupted && local.contact.kind === 'broken' && local.trouble !== 'refused';
}

/**
 * Whether the start of a stopped server is left to the interrupted copy. A managed server gets one such attempt, and then
 * the usual start, which rewrites the configuration and can return to the last working settings.
 */
export function isStartedByCopy({ self, local: { contact, copyInterrupted }, failures }: View): boolean {
  const failedAtMs = failures.get('start_after_copy')?.lastAtMs ?? -Infinity;
  return copyInterrupted && !(mandateOf(self).runsServer && contact.kind === 'broken' && failedAtMs >= contact.sinceMs);
}

/** Until this server is back, no other standby may stop. A later run of the agent keeps the turn, too. */
export function keepTurn(view: View): readonly Intent[] {
  const turn = restartTurnOf(view);
  return turn.kind === 'free' ? [act({ kind: 'take_turn', session: turn.session })] : [];
}
