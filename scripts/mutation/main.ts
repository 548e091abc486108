// Mutates the conditions of the deciding code, and lists the mutants that no unit test notices.
// Arguments: decisions of `subjects.ts`; by default all. `--force` ignores the stored results.

import { join } from 'node:path';
import process from 'node:process';
import type { MutantResult } from '@stryker-mutator/api/core';
import { Stryker } from '@stryker-mutator/core';
import { type Score, scoreLine, scoreOf, sumOf } from './score.ts';
import { subjects } from './subjects.ts';

/** Stryker can only exclude. This leaves conditions, comparisons, logical operators and the literals true and false. */
const excludedMutations = [
  'ArithmeticOperator',
  'ArrayDeclaration',
  'ArrowFunction',
  'AssignmentOperator',
  'BlockStatement',
  'MethodExpression',
  'ObjectLiteral',
  'OptionalChaining',
  'Regex',
  'StringLiteral',
  'UnaryOperator',
  'UpdateOperator',
];

/** Each decision has its own stored results, so an interruption loses only those of one. */
async function mutate(decision: string, files: readonly string[], force: boolean): Promise<readonly MutantResult[]> {
  const stryker = new Stryker({
    mutate: files.map((file) => `src/${file}`),
    mutator: { excludedMutations, plugins: null },
    plugins: [join(import.meta.dirname, 'runner.ts')],
    testRunner: 'resident',
    ignorePatterns: ['/*', '!/src', '!/test', '!/docs', '!/package.json'],
    disableTypeChecks: false,
    incremental: true,
    incrementalFile: join('node_modules/.cache/mutants', `${decision}.json`),
    force,
    // Node.js never frees an evaluated test file.
    maxTestRunnerReuse: 400,
    // A timeout counts as a kill, so load must not cause one. Stryker ends an endless loop by counting its rounds.
    timeoutMS: 120_000,
    concurrency: Number(process.env['VITEST_MAX_WORKERS'] ?? 2),
    reporters: ['progress-append-only'],
    cleanTempDir: 'always',
  });
  return stryker.runMutationTest();
}

const force = process.argv.includes('--force');
const named = process.argv.slice(2).filter((arg) => arg !== '--force');
const unknown = named.find((name) => !Object.hasOwn(subjects, name));
if (unknown === undefined) {
  const scores: Score[] = [];
  for (const [decision, files] of Object.entries(subjects)) {
    if (named.length > 0 && !named.includes(decision)) continue;
    const results = await mutate(decision, files, force);
    const score = sumOf(files.map((file) => scoreOf(decision, file, results)));
    for (const line of [...score.findings, `${decision}: ${scoreLine(score)}`]) console.log(line);
    scores.push(score);
  }
  const total = sumOf(scores);
  if (scores.length > 1) console.log(`\n${scoreLine(total)}`);
  if (total.findings.length > 0) process.exitCode = 1;
} else {
  console.error(`slotkeeper: there is no decision "${unknown}"; they are ${Object.keys(subjects).join(', ')}`);
  process.exitCode = 64;
}
