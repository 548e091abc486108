import type { ClusterKeys } from '../domain/cluster.ts';
import type { Ha } from '../domain/config.ts';
import { hint, type Advice } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { codeOf, commandOf, type Reason } from '../domain/reason.ts';
import { type Entry, actionOf } from '../domain/runbook/entry.ts';
import { leaderReasonEntries } from '../domain/runbook/leader-reasons.ts';
import { problemEntries } from '../domain/runbook/problems.ts';
import { readOrRestart } from '../domain/runbook/slot-problems.ts';
import { slotReasonEntries, standbyReasonEntries } from '../domain/runbook/slot-reasons.ts';
import { patroniDropsCopies } from './patroni-election.ts';

const entries: ReadonlyMap<string, Entry> = new Map(
  Object.entries({ ...problemEntries, ...leaderReasonEntries, ...slotReasonEntries, ...standbyReasonEntries }),
);

/**
 * How an operator can save the slot, by the runbook. `problems`: the problem codes of that standby. Null = nothing known helps
 * but time: a new slot gets there by itself.
 */
export function slotFix(
  keys: ClusterKeys | null,
  { slot, on, reason }: { readonly slot: string; readonly on: string; readonly reason: Reason | null },
  problems: readonly string[],
): Advice | null {
  if (reason === null) return null;
  const command = commandOf(reason);
  if (codeOf(reason) === 'name_taken_by_physical')
    return hint`if no server streams through it, ${step.dropOnStandby(on, slot)}`;
  if (command !== null) return step.declareSlot(command, true);
  const fixes = [codeOf(reason) ?? '', ...problems].map((code) =>
    code === 'restart_never' ? readOrRestart(patroniDropsCopies(keys)) : (entries.get(code)?.inShort ?? null),
  );
  return fixes.find((fix) => fix !== null) ?? null;
}

/** The runbook's advice for a problem or reason. */
export function fixInRunbook(code: string, mode?: Ha): Advice | null {
  const entry = entries.get(code);
  return entry === undefined ? null : actionOf(entry, mode);
}

/** The first sentence of what the runbook says that a code means, without its full stop; null = the code is not known. */
export function meaningInRunbook(code: string): string | null {
  return entries.get(code)?.means.split(/\.(?: |$)/)[0] ?? null;
}
