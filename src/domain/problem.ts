import type { Advice } from './hints/hint.ts';
import type { problemEntries } from './runbook/problems.ts';

/** Each code needs an entry in the runbook, or it does not compile. */
export type ProblemCode = keyof typeof problemEntries;

/**
 * Something that is wrong and that an operator can fix. `code` is stable, for metrics, tests and documentation. `what` describes
 * it with the place and the value found. `fix` comes from `hints` in `runbook/problems.ts`.
 */
export interface Problem {
  readonly code: ProblemCode;
  /** Distinguishes problems with one code: the slot, member or cause. A problem with another subject is logged as a new one. */
  readonly subject?: string;
  readonly severity: 'warning' | 'error';
  readonly what: string;
  readonly fix: Advice | null;
}
