import { printable } from '../../base/printable.ts';
import { sizeText } from '../../base/size.ts';
import { isLineDue } from '../../domain/progress.ts';
import { duration } from '../../report/words/said.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { DrillRequest } from './postgres/request.ts';

const tickMs = 1_000;

/** Prints each step on standard error, and again now and then while it lasts. */
export function drillProgress(terminal: Pick<Terminal, 'err'>): {
  readonly show: DrillRequest['onProgress'];
  readonly end: () => void;
} {
  let current = { step: '', done: '', ageMs: 0 };
  const timer = setInterval(() => {
    const { step, done, ageMs } = current;
    current.ageMs += tickMs;
    if (step !== '' && isLineDue(ageMs, current.ageMs))
      terminal.err(printable(`${step}: ${done}${duration(current.ageMs)} so far`));
  }, tickMs);
  return {
    show: (step, amount) => {
      if (step !== current.step) {
        current = { step, done: '', ageMs: 0 };
        terminal.err(printable(`${step}...`));
      }
      if (amount !== undefined) current.done = `${sizeText(amount.doneBytes)} of ${sizeText(amount.totalBytes)}, `;
    },
    end: () => clearInterval(timer),
  };
}
