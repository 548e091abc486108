// npm run compare -- FOLDER. Exit status: 0, 1 if slotkeeper failed a run or harmed data, 2 if the comparison could not run.

import process from 'node:process';
import { comparisonOf } from './options.ts';
import { runComparison } from './run.ts';

function print(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

try {
  process.exitCode = await runComparison(comparisonOf(process.argv.slice(2), print));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
// A run that was given up may still be polling its closed lab.
process.stdout.write('', () => process.exit());
