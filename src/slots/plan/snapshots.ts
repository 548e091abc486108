import { majorOf } from '../../domain/version.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { freshLook, membersWaiting } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { templatesSince } from '../view/method.ts';
import { lacksRecordToMove } from './idle-slots.ts';
import { mayPublish } from './leader-key.ts';

/**
 * A slot in creation needs up to three records of a few dozen bytes (FACTS 2), so the first ones come quickly. A standby that
 * waits longer also waits for something else: a long transaction, or its own replay.
 */
const rhythm: readonly { readonly untilMs: number; readonly everyMs: number }[] = [
  { untilMs: 5_000, everyMs: 200 },
  // On a busy primary this takes minutes. Three times, all running transactions must end and a record must say so.
  { untilMs: 600_000, everyMs: 1_000 },
  { untilMs: Infinity, everyMs: 5_000 },
];

/** How often the running transactions are logged for the members that wait now. */
export function snapshotEveryMs(view: View): number {
  const waitedMs = view.nowMs - view.memory.awaitingSnapshot.sinceMs;
  return rhythm.find(({ untilMs }) => waitedMs < untilMs)?.everyMs ?? Infinity;
}

/**
 * On the primary: logs the running transactions while a standby waits for them, and before an idle slot is moved. PostgreSQL
 * itself does so every 15 seconds when busy, and never when idle.
 */
export function planSnapshots(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || majorOf(look.versionNum) < templatesSince || !mayPublish(view)) return [];
  const waiting = membersWaiting(view);
  if (waiting.length === 0 && !lacksRecordToMove(view, look)) return [];
  if (!look.privileges.logStandbySnapshot) {
    if (waiting.length === 0) return [];
    return [hold('running transactions', { code: 'no_privilege_for_snapshots', members: waiting })];
  }
  if (view.nowMs - (view.memory.snapshotLoggedAtMs ?? -Infinity) < snapshotEveryMs(view)) return [];
  return [act({ kind: 'log_standby_snapshot' })];
}
