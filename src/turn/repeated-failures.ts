import type { Failure } from './view.ts';

const leastAttempts = 3;
const leastMs = 5_000;

/** Whether an action keeps failing. A few failures can have a passing cause, such as a slot in use or a recovery conflict. */
export function keepsFailing(failure: Failure | undefined, forMs: number = leastMs): failure is Failure {
  return failure !== undefined && failure.count >= leastAttempts && failure.lastAtMs - failure.sinceMs >= forMs;
}
