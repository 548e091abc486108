import { sayOutlook } from '../../agent/plan/outlook-words.ts';
import { piecesOf } from '../../base/advice.ts';
import { assess } from '../../cluster/assessment.ts';
import type { Concern } from '../../cluster/concern.ts';
import { isHarmless } from '../../cluster/slot-outlook.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { type Advice, textOf } from '../../domain/hints/hint.ts';
import { codeOf } from '../../domain/reason.ts';

/** Whether a member's concern about its slots names only slots whose loss is a concern of the cluster already. */
export function repeatsLoss(keys: ClusterKeys, { subject, names }: Concern): boolean {
  return subject === 'slots' && names?.every((slot) => isLost(keys, slot)) === true;
}

/** Whether the headline of `status` and its table of slots say all that this concern does, including the fix. */
export function repeatsOutlook(keys: ClusterKeys, { member, subject, code, names, fix }: Concern): boolean {
  const { outlook } = assess(keys);
  const isFixShown = fix === null || sayOutlook(outlook).includes(textOf(fix));
  if (code === 'two_primaries') return isFixShown;
  if (code === 'no_leader') return isFixShown || (outlook.promotes === 'slotkeeper' && outlook.successor !== null);
  if (subject !== 'slots' || names === undefined || !isFixShown) return false;
  // The leader's verdict on an unprotected slot has the same reason as the table.
  const inTable = outlook.slots.filter(
    (slot) =>
      !isHarmless(slot) &&
      (slot.on === member ||
        (member === outlook.leader && slot.reason !== null && codeOf(slot.reason) === 'unprotected')),
  );
  const shown = new Set(inTable.map(({ slot }) => slot));
  return names.every((slot) => shown.has(slot) || isLost(keys, slot));
}

/** The fix without the commands that the headline has; null = nothing else is left. */
export function fixBelow(headline: string, advice: Advice | null): string | null {
  const fix = textOf(advice);
  if (fix === null || headline.includes(fix)) return null;
  const pieces = piecesOf(fix).map(({ text, isTyped }) => {
    if (!isTyped) return text;
    const typedText = `\`${text}\``;
    const isAbove = text.includes(' ') && ['Hint:', 'run'].some((lead) => headline.includes(`${lead} ${typedText}`));
    return isAbove ? 'the command above' : typedText;
  });
  return pieces.join('');
}

function isLost({ status }: ClusterKeys, slot: string): boolean {
  return status?.value?.extras?.lost.has(slot) === true;
}
