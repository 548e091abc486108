import type { ReplayDelay } from '../../domain/lead.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { ReplayBacklog } from '../../turn/lead-state.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** Replay stops before an incomplete record, so even a current standby may have received this much more. */
const incompleteBytes = 8_192n;
const behindAfterMs = 3_000;

/** Times how long replay takes to reach what was received. Bytes alone would not tell a burst from a blocked replay. */
export function backlogAfter({ memory, local, nowMs }: View, look: ServerLook): ReplayBacklog | null {
  const received = look.receivedLsn;
  if (received === null) return null;
  // If the replay position is unknown, all that was received counts as a backlog.
  const replayed = look.replayedLsn ?? 0n;
  if (received - replayed <= incompleteBytes) return null;
  const before = memory.lead.backlog ?? null;
  const isStill = before !== null && local.look?.replayedLsn === replayed && !local.look.replayPaused;
  const movedAtMs = isStill ? before.movedAtMs : nowMs;
  if (before === null) return { target: received, sinceMs: nowMs, isLate: false, movedAtMs };
  const isLate = nowMs - before.sinceMs >= behindAfterMs;
  if (replayed < before.target) return { ...before, isLate: before.isLate || isLate, movedAtMs };
  return { target: received, sinceMs: nowMs, isLate: before.isLate && isLate, movedAtMs };
}

/** What would delay this standby's promotion, as a part of its bid or candidacy. */
export function replayReport(view: View): { readonly replay?: ReplayDelay } {
  const look = freshLook(view.local);
  if (look?.role !== 'standby') return {};
  if (look.replayPaused) return { replay: 'paused' };
  return view.memory.lead.backlog?.isLate === true ? { replay: 'behind' } : {};
}
