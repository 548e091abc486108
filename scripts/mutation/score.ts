// What a run of Stryker has shown.

import { readFileSync } from 'node:fs';
import type { MutantResult } from '@stryker-mutator/api/core';
import { equivalentsIn } from './equivalents.ts';

export interface Score {
  readonly mutants: number;
  readonly killed: number;
  readonly equivalent: number;
  /** A line for each other survivor, and for each listed equivalent that is no survivor. */
  readonly findings: readonly string[];
}

/** `file` is relative to src/. A mutant whose run has failed survives, because nothing shows that a test notices it. */
export function scoreOf(decision: string, file: string, results: readonly MutantResult[]): Score {
  const lines = readFileSync(`src/${file}`, 'utf8').split('\n');
  const mutants = results.filter(({ fileName, status }) => fileName.endsWith(`src/${file}`) && status !== 'Ignored');
  const survivors = mutants
    .filter(({ status }) => status !== 'Killed' && status !== 'Timeout')
    .map((mutant) => ({ ...mutant, text: describeMutant(lines, mutant) }))
    .toSorted((a, b) => a.location.start.line - b.location.start.line);
  const equivalents = equivalentsIn(decision, file);
  const open = survivors.filter(({ text }) => !equivalents.has(text));
  const outdated = [...equivalents].filter((listed) => !survivors.some(({ text }) => text === listed));
  return {
    mutants: mutants.length,
    killed: mutants.length - survivors.length,
    equivalent: survivors.length - open.length,
    findings: [
      ...open.map(({ location, status, text }) => `src/${file}:${location.start.line} ${status} in ${text}`),
      ...outdated.map((text) => `src/${file} has no such survivor, which is listed as equivalent: ${text}`),
    ],
  };
}

export function sumOf(scores: readonly Score[]): Score {
  const total = (count: (score: Score) => number): number => scores.reduce((sum, score) => sum + count(score), 0);
  return {
    mutants: total(({ mutants }) => mutants),
    killed: total(({ killed }) => killed),
    equivalent: total(({ equivalent }) => equivalent),
    findings: scores.flatMap(({ findings }) => findings),
  };
}

export function scoreLine({ mutants, killed, equivalent }: Score): string {
  const percent = ((100 * killed) / mutants).toFixed(1);
  const others = mutants - killed - equivalent;
  return `${killed} of ${mutants} killed (${percent}%), ${equivalent} equivalent, ${others} other survivors`;
}

/** Names the declaration instead of the line, so that the words outlast changes to the rest of the file. */
function describeMutant(lines: readonly string[], { location: { start, end }, replacement }: MutantResult): string {
  const declarations = lines.slice(0, start.line).map((line) => /^(?:export )?(?:function|const) (\w+)/.exec(line));
  const name = declarations.findLast((found) => found !== null)?.[1] ?? 'the module';
  const lastLine = (lines[end.line - 1] ?? '').slice(0, end.column - 1);
  const original = [...lines.slice(start.line - 1, end.line - 1), lastLine].join(' ').slice(start.column - 1);
  return `${name}, ${original} -> ${replacement}`.replaceAll(/\s+/g, ' ');
}
