// Translates the arguments of `npm test` into suites, an extent and vitest's arguments.

import { suites, type Suite } from '../test/suites.ts';
import type { Extent } from '../test/support/extent.ts';

export interface Selection {
  readonly extent: Extent;
  readonly suites: readonly Suite[];
  /** The Debian packages to install first. */
  readonly needs: readonly string[];
  readonly vitest: readonly string[];
  /** Seconds by suite, for CI's selection. */
  readonly budgets: Readonly<Record<string, number>>;
}

/** What a file filter without a suite searches. */
const basic = ['unit', 'sim', 'integration', 'cluster'];

/** The arguments are `[suite...] [--ci|--long|--release] [arguments of vitest...]`. */
export function selectionOf(args: readonly string[], isCi: boolean): Selection {
  const words = args.flatMap((arg) => (arg.startsWith('--project=') ? arg.split('=') : [arg]));
  const named: string[] = [];
  const rest: string[] = [];
  let extent: Extent = args.length > 0 ? 'suite' : isCi ? 'ci' : 'tour';
  for (const [at, word] of words.entries()) {
    if (word === '--ci') extent = 'ci';
    else if (word === '--long') extent = 'long';
    else if (word === '--release') extent = 'release';
    else if (words[at - 1] === '--project' || (rest.length === 0 && Object.hasOwn(suites, word))) named.push(word);
    else if (word !== '--project') rest.push(word);
  }
  const ofPaths = rest.flatMap(suiteOfPath);
  if (extent === 'suite' && ofPaths.length > 0 && rest.some((word) => word.includes('/long/'))) extent = 'long';
  const arePaths = ofPaths.length > 0 && ofPaths.length === rest.filter((word) => !word.startsWith('-')).length;
  const names = named.length > 0 ? named : [...new Set([...(arePaths ? [] : suitesIn(extent)), ...ofPaths])];
  const chosen = names.flatMap((name) => suites[name] ?? []);
  const reporters = extent === 'ci' ? ['./scripts/durations.js'] : chosen.flatMap(({ reporter }) => reporter ?? []);
  return {
    extent,
    suites: chosen,
    needs: [...new Set(needsOf(extent, chosen))],
    vitest: [...names.map((name) => `--project=${name}`), ...reporters.map((file) => `--reporter=${file}`), ...rest],
    budgets: Object.fromEntries(Object.entries(suites).map(([name, { ciSeconds }]) => [name, ciSeconds])),
  };
}

/** The arguments of vitest for CI's suites of one kind. */
export function partOfCi(kind: 'serverless' | 'servers'): readonly string[] {
  const names = suitesIn('ci').filter((name) => (suites[name]?.serverless ? 'serverless' : 'servers') === kind);
  return selectionOf([...names, '--ci'], true).vitest;
}

function suiteOfPath(word: string): readonly string[] {
  const path = word.replace(/^\.\//, '');
  return Object.entries(suites).flatMap(([name, { folder }]) => (path.startsWith(`test/${folder}/`) ? [name] : []));
}

function suitesIn(extent: Extent): readonly string[] {
  if (extent === 'suite' || extent === 'long') return basic;
  if (extent === 'release') return Object.keys(suites);
  return Object.keys(suites).filter((name) => (suites[name]?.[extent] ?? []).length > 0);
}

function needsOf(extent: Extent, chosen: readonly Suite[]): readonly string[] {
  // Long tests use the tools of other suites, such as Patroni and Debezium in the network lab.
  if (extent === 'release') return Object.values(suites).flatMap(allNeedsOf);
  return extent === 'ci' ? chosen.flatMap(({ needs }) => needs ?? []) : [];
}

function allNeedsOf({ needs = [], alsoNeeds = [] }: Suite): readonly string[] {
  return [...needs, ...alsoNeeds];
}

export function usage(): string {
  const rows = Object.entries(suites).map(([name, suite]) => {
    const needs = allNeedsOf(suite);
    return `  ${name.padEnd(14)}${suite.about}${needs.length > 0 ? `; needs ${needs.join(', ')}` : ''}`;
  });
  return ['usage: npm test -- [suite...] [--ci|--long|--release] [arguments of vitest...]', '', ...rows].join('\n');
}
