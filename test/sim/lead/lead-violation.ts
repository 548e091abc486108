import type { Rule } from '../violation.ts';

/**
 * What went wrong: `two primaries` (L1), `lost write` (an acknowledged one, in synchronous mode), `divergence` (L7: a server
 * follows with WAL that is not its leader's), `term` (a server accepts writes under a leadership that is not listed),
 * `overlap` (quorum commit: standbys can elect a leader without one that has acknowledged a commit),
 * `liveness`, `restless` (a cluster at rest goes on changing), `outcome` (a scene did not end as the rule wants it to), a rule of slots, or something that must never happen.
 */
export type LeadRule =
  Rule | 'two primaries' | 'lost write' | 'overlap' | 'divergence' | 'term' | 'restless' | 'outcome' | 'transition';

export class LeadViolation extends Error {
  override readonly name = 'LeadViolation';
  readonly rule: LeadRule;

  constructor(rule: LeadRule, what: string) {
    super(`${rule}: ${what}`);
    this.rule = rule;
  }
}
