// A standby's allowance for reading WAL. Every advance and probe is charged to it, and `plan/advances.ts` says which must wait for it.

import type { Action } from '../../domain/action.ts';
import { advanceBytes } from '../../domain/advance-cost.ts';
import { localLogical } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** 40 MB a second, which is about 2% of a core. */
const bytesPerMs = 40_000;
/** An unused allowance is saved for this long. */
const savedMs = 5_000;
/**
 * Necessary advances can exceed the allowance for days. The debt is limited, so that others resume soon after the load has ended.
 * It outlasts the 15 s between two rounds of necessary ones.
 */
const longestDebtMs = 30_000;

/** How long the allowance takes to pay for reading so much. */
export function paymentMs(bytes: bigint): number {
  return Number(bytes) / bytesPerMs;
}

/** How much may be read now, in bytes; negative = the standby is in debt. */
export function allowanceLeft({ memory, nowMs }: View): bigint {
  const unspentMs = Math.min(savedMs, nowMs - memory.readsPaidUntilMs);
  return BigInt(Math.floor(unspentMs * bytesPerMs));
}

/** The WAL that the action reads on this server. */
export function bytesReadBy({ local: { look } }: View, action: Action): bigint {
  if (look === null || (action.kind !== 'advance_logical_slot' && action.kind !== 'probe_slot')) return 0n;
  const { replayedLsn } = look;
  const isBeyondReplay = replayedLsn !== null && (look.receivedLsn ?? replayedLsn) - replayedLsn > farBehindBytes;
  const end = isBeyondReplay && replayedLsn < action.target ? replayedLsn : action.target;
  return advanceBytes(localLogical(look, action.slot)?.restartLsn ?? null, end);
}

/** An advance ends where replay has got to. Unless replay was this far behind at the last look, it has reached the target since. */
const farBehindBytes = 16n * 1024n * 1024n;

/** `Memory.readsPaidUntilMs` after these actions have started. */
export function paidUntilAfter(view: View, actions: readonly Action[]): number {
  const { nowMs } = view;
  let paidUntilMs = view.memory.readsPaidUntilMs;
  for (const action of actions) {
    const costMs = paymentMs(bytesReadBy(view, action));
    if (costMs === 0) continue;
    const inFullMs = Math.max(paidUntilMs, nowMs - savedMs) + costMs;
    // A single advance is always paid in full. Otherwise a very long one could be repeated every half minute.
    const latestMs = nowMs + Math.max(longestDebtMs, costMs);
    paidUntilMs = Math.max(paidUntilMs, Math.min(inFullMs, latestMs));
  }
  return paidUntilMs;
}
