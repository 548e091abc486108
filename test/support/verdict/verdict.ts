import type { Allowance, Evidence } from './evidence.ts';
import type { Finding } from './finding.ts';
import { checkReportsAgree, checkSlotsSurvive } from './health-checks.ts';
import { checkPredictions } from './prediction-check.ts';
import { checkMissesRecorded, checkNoFalseGap, checkRowsKept, checkUndoneRecorded } from './row-checks.ts';
import { checkOneWritable, checkWriteBudget } from './write-checks.ts';

export type Check =
  | 'oneWritable'
  | 'rowsKept'
  | 'missesRecorded'
  | 'noFalseGap'
  | 'undoneRecorded'
  | 'writeBudget'
  | 'predictions'
  | 'slotsSurvive'
  | 'reportsAgree';

export type Verdict = Readonly<Record<Check, Finding>>;

/** Compares what a cluster test has observed with slotkeeper's guarantees. Pure. */
export function judge(evidence: Evidence, allowance: Allowance = {}): Verdict {
  return {
    oneWritable: checkOneWritable(evidence),
    rowsKept: checkRowsKept(evidence, allowance),
    missesRecorded: checkMissesRecorded(evidence),
    noFalseGap: checkNoFalseGap(evidence, allowance),
    undoneRecorded: checkUndoneRecorded(evidence),
    writeBudget: checkWriteBudget(evidence, allowance),
    predictions: checkPredictions(evidence, allowance),
    slotsSurvive: checkSlotsSurvive(evidence),
    reportsAgree: checkReportsAgree(evidence),
  };
}

/** One line for each check that failed, and for each `required` check that had no evidence. */
export function failuresOf(verdict: Verdict, required: readonly Check[] = []): readonly string[] {
  const isRequired = (name: string): boolean => required.some((check) => check === name);
  return Object.entries(verdict)
    .filter(([name, { result }]) => result === 'failed' || (result === 'not_checked' && isRequired(name)))
    .map(lineOf);
}

/** One line for each check. */
export function describeVerdict(verdict: Verdict): string {
  return Object.entries(verdict).map(lineOf).join('\n');
}

/** The names of the checks by result, on one line. */
export function summarizeVerdict(verdict: Verdict): string {
  return (['failed', 'passed', 'not_checked'] as const)
    .flatMap((wanted) => {
      const names = Object.entries(verdict).flatMap(([name, { result }]) => (result === wanted ? [name] : []));
      return names.length === 0 ? [] : [`${wanted.replace('_', ' ')}: ${names.join(', ')}`];
    })
    .join('; ');
}

function lineOf([name, { result, detail }]: readonly [string, Finding]): string {
  return `${name}: ${result.replace('_', ' ')} (${detail})`;
}
