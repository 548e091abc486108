// npm run compare -- FOLDER. Exit status: 0, 1 if slotkeeper failed a run or harmed data, 2 if the comparison could not run.

import process from 'node:process';
import { exitAfter, print } from '../../support/figures/command-line.ts';
import { runSelection } from '../../support/figures/runner.ts';
import { comparisonOf } from './options.ts';
import { selectionOf } from './selection.ts';

await exitAfter(() => runSelection(selectionOf(comparisonOf(process.argv.slice(2), print))));
