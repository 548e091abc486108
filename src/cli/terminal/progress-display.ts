import { printable } from '../../base/printable.ts';
import type { MemberProgress } from '../../cluster/progress.ts';
import { isLineDue, percentOf } from '../../domain/progress.ts';
import { amountText, progressText } from '../../report/progress.ts';
import type { Terminal } from './terminal.ts';

const overLastLine = '\u001b[A\r\u001b[K';
const widestBar = 30;
const narrowestBar = 8;

/**
 * Shows the progress of one operation. On a terminal that is a bar which replaces itself, so nothing else may be printed between
 * two calls. Elsewhere it is an occasional line on standard error. `ageMs`: how long the operation has run.
 */
export function progressDisplay(terminal: Terminal): (progress: MemberProgress, ageMs: number) => void {
  let lastAgeMs: number | null = null;
  return (progress, ageMs) => {
    const { columns, env } = terminal;
    if (columns !== null && columns > 0 && env['TERM'] !== 'dumb')
      terminal.out((lastAgeMs === null ? '' : overLastLine) + barLine(progress, columns));
    else if (isLineDue(lastAgeMs ?? 0, ageMs)) terminal.err(printable(progressText(progress)));
    lastAgeMs = ageMs;
  };
}

/** Room for the longest amount, so that the bar keeps its width. */
const amountColumns = 56;

/** Never as wide as the terminal, because a wrapped line could not be replaced. */
function barLine(progress: MemberProgress, columns: number): string {
  const percent = percentOf(progress);
  const width = Math.min(widestBar, columns - amountColumns);
  const filled = Math.floor(((percent ?? 0) * width) / 100);
  const bar = percent === null || width < narrowestBar ? '' : `[${'#'.repeat(filled).padEnd(width, '-')}] `;
  return (bar + amountText(progress)).slice(0, columns - 1);
}
