import { printable } from '../../base/printable.ts';
import type { MemberProgress } from '../../cluster/rebuilding-members.ts';
import { isLineDue, type Operation, percentOf } from '../../domain/progress.ts';
import { amountText, operationText, progressText } from '../../report/words/operations.ts';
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
    const columns = barColumns(terminal);
    if (columns !== null) terminal.out((lastAgeMs === null ? '' : overLastLine) + barLine(progress, columns));
    else if (isLineDue(lastAgeMs ?? 0, ageMs)) terminal.err(printable(progressText(progress)));
    lastAgeMs = ageMs;
  };
}

/** The same for work in stages, each with a heading and a bar of its own. Progress null = the last stage is done. */
export function stagesDisplay(terminal: Terminal): (progress: MemberProgress | null, ageMs: number) => void {
  let stage: Operation | null = null;
  let show = progressDisplay(terminal);
  return (progress, ageMs) => {
    const operation = progress?.operation ?? null;
    // Lines name their stage themselves, and keep their pace.
    if (operation !== stage && barColumns(terminal) !== null) {
      if (stage !== null) terminal.out(`${overLastLine}done`);
      if (progress !== null) terminal.out(printable(operationText(progress)));
      show = progressDisplay(terminal);
    }
    stage = operation;
    if (progress !== null) show(progress, ageMs);
  };
}

/** Null = this output cannot show a bar. */
function barColumns({ columns, env }: Terminal): number | null {
  return columns !== null && columns > 0 && env['TERM'] !== 'dumb' ? columns : null;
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
