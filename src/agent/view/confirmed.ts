import { wallJumpMs } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { ReplicationClient, ServerLook } from '../../domain/server.ts';
import type { Slot } from '../../domain/slot.ts';
import { withGuard } from '../../manage/view/lead-memory.ts';
import { rememberLease, withLeaseEvent } from '../../manage/view/lease-memory.ts';
import { awaitsReply, laggingStandbys, repliesAfter, silentStandbys } from '../../manage/view/replies.ts';
import { ownConsent } from '../../manage/view/seen-lease.ts';
import type { Observation } from '../../turn/observation.ts';
import { followedSlots } from '../../turn/select.ts';
import { leaseDeadlineMs } from '../../turn/tenure.ts';
import type { SessionState, View } from '../../turn/view.ts';
import { movedSlots, statusTokens } from './memory.ts';

/** A primary that writes more WAL than this between two looks is news. It must publish in time how far consumers may read (S9). */
export const newsBytes = 4n * 1024n * 1024n;

/**
 * The view after an observation that changes nothing but times. Null = it contains news and must be folded. New positions are
 * news only where somebody waits for them.
 */
export function refreshedIfNoNews(view: View, observation: Observation): View | null {
  const { atMs, wallMs } = observation;
  const lostMs = wallJumpMs({ atMs: view.nowMs, wallMs: view.nowWallMs }, { atMs, wallMs });
  const deadlineMs = leaseDeadlineMs(view);
  if (atMs < view.nowMs || lostMs !== 0 || deadlineMs === null || atMs >= deadlineMs) return null;
  // While a fault is suspected, a new WAL position is news.
  if (view.local.health.fault !== null) return null;
  const timed = { ...view, nowMs: atMs, nowWallMs: wallMs };
  switch (observation.kind) {
    case 'tick':
      return timed;
    case 'consul_contact':
      return view.consul.contact.kind === 'good'
        ? { ...timed, consul: { ...view.consul, contact: { kind: 'good', atMs } } }
        : null;
    case 'session':
      return isRenewal(view.session, observation.session)
        ? withGuard({ ...timed, session: observation.session })
        : null;
    case 'lease':
      return observation.event.kind === 'beat' ? withGuard(withLeaseEvent(timed, observation.event)) : null;
    case 'keys': {
      const { keys } = observation;
      if (view.consul.contact.kind !== 'good' || ownConsent(view) !== 0 || !isHeartbeat(view.consul.keys, keys))
        return null;
      return rememberLease(view, { ...timed, consul: { contact: { kind: 'good', atMs }, keys } });
    }
    case 'look':
      return view.local.contact.kind === 'good' && isSameLook(timed, view.local.look, observation.look)
        ? withReplies({ ...timed, local: { ...view.local, contact: { kind: 'good', atMs } } }, observation.look)
        : null;
    default:
      return null;
  }
}

/** Replies are compared from poll to poll. A missed one is news, and so is the end of a silence, or a lag that has lasted. */
function withReplies(view: View, look: ServerLook): View | null {
  const { memory } = view;
  const replies = repliesAfter(view, look);
  const hasChanged = [silentStandbys, laggingStandbys].some((of) => of(replies).size !== of(memory.lead.replies).size);
  if (awaitsReply(replies) || hasChanged) return null;
  return { ...view, memory: { ...memory, lead: { ...memory.lead, replies } } };
}

/** Whether only the leader's heartbeat has advanced. Unchanged keys keep their objects, so the comparison is cheap. */
function isHeartbeat(before: ClusterKeys | null, keys: ClusterKeys): boolean {
  if (before === null || (keys.beat?.modifyIndex ?? 0) <= before.index) return false;
  return equal(before, { ...keys, index: before.index, beat: before.beat });
}

function isRenewal(before: SessionState, now: SessionState): boolean {
  if (before.kind !== 'held' || now.kind !== 'held') return false;
  return before.id === now.id && before.ttlSeconds === now.ttlSeconds && before.clampedFrom === now.clampedFrom;
}

function isSameLook(view: View, before: ServerLook | null, now: ServerLook): boolean {
  if (before === null || arePositionsAwaited(view, before, now)) return false;
  const written = (now.currentLsn ?? 0n) - (before.currentLsn ?? 0n);
  return written >= 0n && written < newsBytes && equal(withoutPositions(before), withoutPositions(now));
}

/** A primary publishes new positions as soon as its budget allows. A standby moves its slots once it has replayed that far. */
function arePositionsAwaited(view: View, before: ServerLook, now: ServerLook): boolean {
  if (now.role === 'standby') {
    const replayed = before.replayedLsn ?? 0n;
    return now.replayedLsn !== replayed && followedSlots(view)?.some(({ position }) => position > replayed) === true;
  }
  return movedSlots(before, now) && statusTokens(view) >= 1;
}

function withoutPositions(look: ServerLook): object {
  const { oldestTransaction } = look;
  return {
    ...look,
    ...{ currentLsn: null, receivedLsn: null, replayedLsn: null, replayedAtWallMs: null },
    oldestTransaction: oldestTransaction === null ? null : { ...oldestTransaction, ageMs: 0 },
    slots: look.slots.map(withoutPosition),
    replication: look.replication.map((client): ReplicationClient => ({
      ...client,
      ...{ sentLsn: null, replayLsn: null, flushLsn: 0n, unconfirmedBytes: 0n, replyAtWallMs: 0 },
    })),
  };
}

function withoutPosition(slot: Slot): object {
  const isKnown = { restartLsn: slot.restartLsn !== null, catalogXmin: slot.catalogXmin !== null };
  return slot.type === 'physical'
    ? { ...slot, ...isKnown, xmin: slot.xmin !== null }
    : { ...slot, ...isKnown, confirmedFlushLsn: slot.confirmedFlushLsn !== null };
}
