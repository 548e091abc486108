// A reporter for vitest: records the seconds of each test file, and prints each suite's sum beside its budget.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import process from 'node:process';

const record = 'test-seconds.json';
const slowestFirst = (a, b) => b.seconds - a.seconds;

export default class Durations {
  onTestRunEnd(modules) {
    const files = modules.map((module) => {
      const { setupDuration, collectDuration, duration } = module.diagnostic();
      const seconds = Math.round((setupDuration + collectDuration + duration) / 100) / 10;
      return { suite: module.project.name, file: module.relativeModuleId, seconds };
    });
    // CI runs its suites in two parts.
    const ofOtherSuites = recorded().filter(({ suite }) => !files.some((file) => file.suite === suite));
    writeFileSync(record, `${JSON.stringify([...files, ...ofOtherSuites].sort(slowestFirst), null, 2)}\n`);
    for (const line of budgetTable(files.sort(slowestFirst), JSON.parse(process.env.SLOTKEEPER_BUDGETS)))
      console.log(line);
  }
}

function recorded() {
  return existsSync(record) ? JSON.parse(readFileSync(record, 'utf8')) : [];
}

/** `files`: the slowest first. `budgets`: seconds by suite. */
function budgetTable(files, budgets) {
  const row = (suite, ...numbers) => suite.padEnd(14) + numbers.map((each) => String(each).padStart(9)).join('');
  const rows = Object.entries(budgets).flatMap(([suite, budget]) => {
    const own = files.filter((file) => file.suite === suite);
    if (own.length === 0) return [];
    const sum = Math.round(own.reduce((total, { seconds }) => total + seconds, 0));
    const excess = sum > budget ? `  over its budget; slowest: ${own[0].file}, ${Math.round(own[0].seconds)} s` : '';
    return [row(suite, own.length, sum, budget) + excess];
  });
  return ['', row('suite', 'files', 'seconds', 'budget'), ...rows, `Each file is in ${record}.`];
}
