import { setTimeout as delay } from 'node:timers/promises';
import { ConsulError } from '../../consul/port.ts';
import { CredentialError } from '../../credentials/files.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from './terminal.ts';

const home = '\u001b[H';
const clearLine = '\u001b[K';
const clearBelow = '\u001b[J';
const clearAll = '\u001b[2J';

/**
 * Looks every so many seconds until Ctrl-C, on a terminal each time in the same place; null = once. Only the first look
 * fails if Consul does not answer or a certificate is being replaced.
 */
export async function watched(
  everySeconds: number | null,
  terminal: Terminal,
  look: (terminal: Terminal) => Promise<ExitCode>,
): Promise<ExitCode> {
  if (everySeconds === null) return look(terminal);
  if (!(everySeconds > 0 && everySeconds <= 86_400)) throw new UsageError('--watch takes a positive number of seconds');
  const unheard = new AbortController();
  terminal.onUnheard?.(() => unheard.abort());
  const stop = AbortSignal.any([terminal.stop, unheard.signal]);
  const isOver = (): boolean => stop.aborted;
  for (let isFirst = true; !isOver(); isFirst = false) {
    const lines: string[] = [];
    const say = (line: string): void => void lines.push(...line.split('\n'));
    try {
      await look({ ...terminal, stop, out: say, err: say });
    } catch (error) {
      if (isOver()) break;
      if (isFirst || !(error instanceof ConsulError || error instanceof CredentialError)) throw error;
      say(`slotkeeper: ${error.message}; retrying`);
    }
    if (terminal.columns === null) for (const line of lines) terminal.out(line);
    else terminal.out((isFirst ? clearAll : '') + screenOf(lines, terminal.rows ?? null));
    // Ctrl-C is how a person ends this.
    await delay(everySeconds * 1_000, undefined, { signal: stop }).catch(() => undefined);
  }
  return exitCodes.ok;
}

/** The lines from the top of the terminal on; what does not fit is counted, since it would scroll the rest away. */
export function screenOf(lines: readonly string[], rows: number | null): string {
  const room = rows === null ? lines.length : rows - 1;
  const left = lines.length - room + 1;
  const shown = lines.length <= room ? lines : [...lines.slice(0, room - 1), `… and ${left} more lines`];
  return home + shown.map((line) => line + clearLine).join('\n') + clearBelow;
}
