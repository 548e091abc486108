import { printable } from '../../base/printable.ts';
import { redact } from '../../base/redact.ts';
import type { Assessment } from '../../cluster/assessment.ts';
import type { Concern } from '../../cluster/concern.ts';
import { meaningInRunbook } from '../../cluster/outlook-fixes.ts';
import { sayOutlook } from './outlook-words.ts';

/** `OK`, `WARNING`, `CRITICAL` or `UNKNOWN`. */
export function healthWord({ health }: Pick<Assessment, 'health'>): string {
  return health.toUpperCase();
}

/**
 * What every report begins with: the worst problem, then the sentence on the next failover. Without exactly one leader, that sentence
 * begins with the worst problem itself. `say` words the problem.
 */
export function headlineOf({ concerns: [worst], outlook }: Assessment, say = alertText): readonly string[] {
  const sentence = sayOutlook(outlook);
  const isSaid = outlook.leader === null || outlook.split !== null || worst?.code === 'already_promoted';
  if (worst === undefined || isSaid) return [sentence];
  return [`${redact(printable(say(worst)))}.`, sentence];
}

/** The concerns that the headline does not state. */
export function furtherConcerns({ concerns }: Assessment): readonly Concern[] {
  return concerns.slice(1).filter(({ isInOutlook }) => isInOutlook !== true);
}

/** A concern in one line, without its fix. */
export function concernText({ member, subject, found }: Concern): string {
  // The problem of a key begins with the key's name.
  return member === null || subject === 'key' ? found : `${member}: ${found}`;
}

/** The same for an alert, whose reader has nothing else at hand: a code comes with its meaning. */
export function alertText(concern: Concern): string {
  const meaning = concern.isReported === true ? meaningInRunbook(concern.subject) : null;
  return meaning === null ? concernText(concern) : `${concernText(concern)} (${meaning})`;
}
