import type { Assessment } from '../cluster/assessment.ts';
import type { Concern } from '../cluster/concern.ts';
import { meaningInRunbook } from '../cluster/outlook-fixes.ts';

/** `OK`, `WARNING`, `CRITICAL` or `UNKNOWN`. */
export function healthWord({ health }: Pick<Assessment, 'health'>): string {
  return health.toUpperCase();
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
