import { codeOf, commandOf, type Reason } from '../domain/reason.ts';
import type { Entry } from '../domain/runbook/entry.ts';
import { slotProblems } from '../domain/runbook/slot-problems.ts';
import { slotReasonEntries, standbyReasonEntries } from '../domain/runbook/slot-reasons.ts';

const entries: ReadonlyMap<string, Entry> = new Map(
  Object.entries({ ...slotProblems, ...slotReasonEntries, ...standbyReasonEntries }),
);

/**
 * How an operator can save the slot, by the runbook. `problems`: the problem codes of that standby. Null = nothing known helps
 * but time: a new slot gets there by itself.
 */
export function slotFix(reason: Reason | null, problems: readonly string[]): string | null {
  if (reason === null) return null;
  const command = commandOf(reason);
  if (command !== null) return `\`${command}\``;
  const fixes = [codeOf(reason) ?? '', ...problems].map((code) => entries.get(code)?.inShort ?? null);
  return fixes.find((fix) => fix !== null) ?? null;
}

/** The runbook's advice for a slot's problem or reason. */
export function fixInRunbook(code: string): string | null {
  return entries.get(code)?.toDo ?? null;
}
