import { printable } from '../base/printable.ts';
import type { ConfigDocument } from '../domain/config-document.ts';
import type { ConfigIssue } from '../domain/config-status.ts';
import { type Finding, isMap, valueAt } from './field.ts';
import { isMistake } from './problems.ts';

const mostListed = 100;
const longestPath = 200;

const states: Readonly<Record<Finding['kind'], string>> = {
  missing: 'is missing; allowed: ',
  type: 'has the wrong type; allowed: ',
  value: 'is invalid; allowed: ',
  unknown_key: 'is unknown; allowed: ',
  unused: 'is not used; allowed: ',
  unsupported: 'is not supported; ',
  adjusted: 'is out of range; used instead: ',
};

/** The findings without the values that were found, errors first. */
export function issuesOf(findings: readonly Finding[]): readonly ConfigIssue[] {
  const sorted = findings.toSorted((a, b) => Number(isError(b)) - Number(isError(a)));
  const issues = sorted.slice(0, mostListed).map((finding): ConfigIssue => ({
    severity: isError(finding) ? 'error' : 'warning',
    path: printable(finding.path.join('.').slice(0, longestPath)),
    message: `${states[finding.kind]}${finding.allowed}${remarkOn(finding)}`,
  }));
  const next = sorted[mostListed];
  if (next === undefined) return issues;
  const message = `and ${sorted.length - mostListed} more problems`;
  return [...issues, { severity: isError(next) ? 'error' : 'warning', message }];
}

function isError(finding: Finding): boolean {
  return isMistake(finding) || finding.isMissed === true;
}

/** Whether all findings are about keys that nothing reads, and that are no misspelling. Patroni's files have such keys. */
export function areHarmless(findings: readonly Finding[]): boolean {
  return findings.every(
    (finding) =>
      finding.kind === 'unused' &&
      (finding.meant ?? finding.replacement ?? finding.weakensCommits) === undefined &&
      !isError(finding),
  );
}

/** Marks the stray keys that have a slot's declaration in them, as after an error in indentation. */
export function withMissedSlots(document: ConfigDocument, findings: readonly Finding[]): readonly Finding[] {
  const isSlot = (value: unknown): boolean =>
    isMap(value) && (value['plugin'] !== undefined || value['type'] === 'logical' || value['type'] === 'physical');
  const hasSlot = (value: unknown): boolean =>
    isSlot(value) || ((isMap(value) || Array.isArray(value)) && Object.values(value).some(hasSlot));
  return findings.map((finding) =>
    (finding.kind === 'unused' || finding.kind === 'unknown_key') && hasSlot(valueAt(document, finding.path))
      ? { ...finding, isMissed: true }
      : finding,
  );
}

function remarkOn({ meant, used }: Finding): string {
  if (meant !== undefined) return ` (did you mean ${meant}?)`;
  return used === undefined ? '' : `; used instead: ${used}`;
}
