import { UsageError } from '../failure.ts';
import type { Terminal } from './terminal.ts';

/** Asks before something is changed. Throws UsageError if there is no terminal to ask on. */
export async function confirmed(terminal: Terminal, question: string): Promise<boolean> {
  if (terminal.confirm === null)
    throw new UsageError('cannot ask for confirmation without a terminal; use --force to skip it');
  return terminal.confirm(question);
}
