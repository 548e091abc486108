import type { Clock } from '../../../base/clock.ts';
import { describeError, hasCode } from '../../../base/errors.ts';
import type { ServerLook } from '../../../domain/server.ts';
import type { UnmadeCheck } from '../../../domain/unmade-check.ts';
import { bounded } from '../../../process/bounded.ts';

export interface Pace {
  readonly clock: Clock;
  /** How long a call with new inputs waits for its result. A command polls only once, so it waits longer than the agent. */
  readonly awaitedMs: number;
}

export interface Latest<Result> {
  /** Of the last check that has ended well; null = none has. */
  readonly result: Result | null;
  /** Empty, or why that result is not recent. */
  readonly unmade: readonly UnmadeCheck[];
}

export type Check<Result> = (before: Result | null) => Promise<Result>;

/** The agent lacks the right or the means for a check. That says nothing about the server. */
export class NotPossible extends Error {}

const soonestMs = 1_000;
const retryMs = 5_000;
/** Fewer failures in a row can have a passing cause, such as a server that stops. */
const lastingFailures = 4;
const longestRunMs = 45_000;

/**
 * Returns a function that gives the latest result of a check. The check runs in the background, every `everyMs`, and soon after
 * `inputs` has changed. One that fails or hangs leaves its last result, so that a known fault stays known.
 */
export function occasionally<Result>(
  subject: UnmadeCheck['subject'],
  { clock, awaitedMs }: Pace,
  everyMs: number,
  firstAwaitedMs = 0,
): (inputs: string, check: Check<Result>) => Promise<Latest<Result>> {
  let result: Result | null = null;
  let unmade: readonly UnmadeCheck[] = [];
  let failures = 0;
  let last: { readonly inputs: string; readonly atMs: number } | null = null;
  let isRunning = false;

  const run = async (check: Check<Result>): Promise<void> => {
    isRunning = true;
    try {
      result = await check(result);
      [unmade, failures] = [[], 0];
    } catch (error) {
      const isImpossible = error instanceof NotPossible || hasCode(error, 'EACCES');
      failures = isImpossible ? 0 : failures + 1;
      const cause = isImpossible ? 'not_possible' : failures < lastingFailures ? 'failed' : 'keeps_failing';
      unmade = [{ subject, cause, why: describeError(error) }];
    } finally {
      isRunning = false;
    }
  };

  return async (inputs, check) => {
    const atMs = clock.monotonicMs();
    const [ageMs, isNew] = [atMs - (last?.atMs ?? -Infinity), last?.inputs !== inputs];
    if (isRunning && ageMs >= longestRunMs)
      return { result, unmade: [{ subject, cause: 'keeps_failing', why: 'the check does not end' }] };
    if (!isRunning && ageMs >= (failures > 0 ? retryMs : isNew ? soonestMs : everyMs)) {
      const waitMs = last === null ? Math.max(awaitedMs, firstAwaitedMs) : awaitedMs;
      last = { inputs, atMs };
      const running = run(check);
      if (isNew) await bounded(waitMs, running);
    }
    return { result, unmade };
  };
}

export function withResults(look: ServerLook, checks: readonly Latest<Partial<ServerLook>>[]): ServerLook {
  const unmadeChecks = checks.flatMap(({ unmade }) => unmade);
  const checked = checks.reduce<ServerLook>((sum, { result }) => ({ ...sum, ...result }), look);
  return unmadeChecks.length === 0 ? checked : { ...checked, unmadeChecks };
}
