/**
 * A rule of `src/slots/SPEC.md` or `src/manage/SPEC.md`, or a group of invariants that has no number there.
 * `invariants.ts` lists what belongs to each.
 */
export type Rule =
  | 'S1'
  | 'S2'
  | 'S3'
  | 'S4'
  | 'S5'
  | 'S6'
  | 'S7'
  | 'S9'
  | 'method'
  | 'gate'
  | 'restart'
  | 'liveness'
  | 'loop'
  | 'bug'
  | 'server'
  | 'two primaries'
  | 'lost write'
  | 'overlap'
  | 'divergence'
  | 'term'
  | 'restless'
  | 'outcome'
  | 'transition';

export interface Violation {
  readonly rule: Rule;
  /** Begins with the rule. */
  readonly message: string;
}
