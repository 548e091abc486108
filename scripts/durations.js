// A reporter for vitest: records the seconds of each test file, and prints each suite's sum beside its budget.

import { writeFileSync } from 'node:fs';
import process from 'node:process';

export default class Durations {
  onTestRunEnd(modules) {
    const files = modules.map((module) => {
      const { setupDuration, collectDuration, duration } = module.diagnostic();
      const seconds = Math.round((setupDuration + collectDuration + duration) / 100) / 10;
      return { suite: module.project.name, file: module.relativeModuleId, seconds };
    });
    files.sort((a, b) => b.seconds - a.seconds);
    writeFileSync('test-seconds.json', `${JSON.stringify(files, null, 2)}\n`);
    for (const line of budgetTable(files, JSON.parse(process.env.SLOTKEEPER_BUDGETS))) console.log(line);
  }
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
  return ['', row('suite', 'files', 'seconds', 'budget'), ...rows, 'Each file is in test-seconds.json.'];
}
