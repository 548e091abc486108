import { backoffMs, fractionOf } from '../../base/backoff.ts';
import { laneOf, traitsOf } from '../../domain/action-table.ts';
import { type Action, keyOf } from '../../domain/action.ts';
import type { Reason } from '../../domain/reason.ts';
import { heldByFormat } from '../../turn/newer-formats.ts';
import { isUnconfirmed } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { deniedFileOf } from '../view/evidence.ts';

/** `pass`, or why the action can't start now. `silent`: nothing is wrong, it only has to wait for its lane. */
export type StartAnswer =
  { readonly kind: 'pass' } | { readonly kind: 'silent' } | { readonly kind: 'wait'; readonly why: Reason };

/**
 * Whether the action may start in this turn. Its lane must be free, the lane's last effect must have been observed, and after
 * failures the back-off must be over.
 */
export function mayStart(view: View, action: Action): StartAnswer {
  const newer = heldByFormat(view, action.kind);
  if (newer !== null) return { kind: 'wait', why: newer };
  const denied = deniedFileOf(view, action);
  if (denied !== null) return { kind: 'wait', why: denied };
  const lane = laneOf(action);
  if (view.running.has(lane) || isUnconfirmed(view, lane)) return { kind: 'silent' };
  const failure = view.failures.size === 0 ? undefined : view.failures.get(keyOf(action));
  if (failure === undefined) return { kind: 'pass' };
  // An operator's `reinit` may be the remedy for the failure.
  const askedAtMs = action.kind === 'clone' ? view.memory.requests.reinitialize?.sinceMs : undefined;
  if (askedAtMs !== undefined && failure.lastAtMs < askedAtMs) return { kind: 'pass' };
  const fraction = fractionOf(`${view.self.name} ${keyOf(action)} ${failure.count}`);
  const nextMs = failure.lastAtMs + backoffMs(traitsOf(action.kind).backoff, failure.count, fraction);
  if (view.nowMs >= nextMs) return { kind: 'pass' };
  const seconds = Math.ceil((nextMs - view.nowMs) / 1_000);
  return { kind: 'wait', why: { code: 'failed', count: failure.count, seconds, message: failure.message } };
}

/** A retry can be late by this much, for example while its lane is busy. */
const retryLateMs = 10_000;

/**
 * The failures of actions that are still being attempted. An action that was not retried after its back-off is no longer wanted,
 * so its failure is no longer a problem.
 */
export function ongoingFailures({ failures, running, nowMs }: View): View['failures'] {
  if (failures.size === 0) return failures;
  const atWork = new Set([...running.values()].map(({ action }) => keyOf(action)));
  return new Map(
    [...failures].filter(([key, { attempt, count, lastAtMs }]) => {
      const policy = traitsOf(attempt.kind).backoff;
      return atWork.has(key) || nowMs - lastAtMs <= backoffMs(policy, count, 1) + retryLateMs;
    }),
  );
}
