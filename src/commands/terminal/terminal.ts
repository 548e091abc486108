import { redactOutput } from '../../base/redact.ts';
import type { Environment } from '../../config/environment.ts';

/** What a command can see of the world around the process. Lines come without their line ends. */
export interface Terminal {
  readonly out: (line: string) => void;
  readonly err: (line: string) => void;
  /** Like `out`, but secrets are not hidden. Absent = `out` hides none either. */
  readonly outVerbatim?: (line: string) => void;
  /** Null = not a terminal: nothing is fitted to a width. */
  readonly columns: number | null;
  /** How many lines it shows at once. Absent = not known. */
  readonly rows?: number | null;
  /** Calls `act` when the reader of standard output is gone. Absent = that cannot happen. */
  readonly onUnheard?: (act: () => void) => void;
  readonly colour: boolean;
  readonly env: Environment;
  /** Calls `act` whenever the process gets SIGHUP, which then does not end it. */
  readonly onHangup: (act: () => void) => void;
  /** Aborted when the process is asked to end. */
  readonly stop: AbortSignal;
  /** Everything on standard input. */
  readonly readInput: (maxBytes?: number) => Promise<string>;
  /** Asks a question that is answered with yes or no; null = there is no terminal to ask on. */
  readonly confirm: ((question: string) => Promise<boolean>) | null;
  /** Asks for a line; a secret one is not shown while it is typed. Absent = there is no terminal to ask on. */
  readonly ask?: Ask;
}

export type Ask = (question: string, secret?: 'secret') => Promise<string>;

/** The terminal of this process. */
export function processTerminal(process: NodeJS.Process, stop: AbortSignal): Terminal {
  const { stdin, stdout, stderr, env } = process;
  return {
    out: (line) => stdout.write(`${redactOutput(line)}\n`),
    err: (line) => stderr.write(`${redactOutput(line)}\n`),
    outVerbatim: (line) => stdout.write(`${line}\n`),
    // A person may change its size while a command goes on.
    get columns() {
      if (!stdout.isTTY) return null;
      // A pseudo-terminal that nobody has given a size reports 0.
      return stdout.columns > 0 ? stdout.columns : 80;
    },
    get rows() {
      return stdout.isTTY ? stdout.rows : null;
    },
    onUnheard: (act) => void stdout.once('error', act),
    colour: stdout.isTTY && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb',
    env,
    onHangup: (act) => void process.on('SIGHUP', act),
    stop,
    readInput: async (maxBytes = Infinity) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      for await (const chunk of stdin as AsyncIterable<Uint8Array>) {
        chunks.push(Buffer.from(chunk));
        bytes += chunk.length;
        // The caller sees from the length that the input was too long.
        if (bytes > maxBytes) break;
      }
      return Buffer.concat(chunks).toString('utf8');
    },
    confirm: null,
    ...(stdin.isTTY && stdout.isTTY ? asking(process, stop) : {}),
  };
}

/** For a command that prints the user's own data, which must arrive unchanged. */
export function verbatim(terminal: Terminal): Terminal {
  // A spread would freeze the size.
  const copy = Object.defineProperties({}, Object.getOwnPropertyDescriptors(terminal)) as Terminal;
  return Object.assign(copy, { out: terminal.outVerbatim ?? terminal.out });
}

function asking(
  process: NodeJS.Process,
  stop: AbortSignal,
): { readonly ask: Ask; readonly confirm: Terminal['confirm'] } {
  const ask: Ask = async (question, secret) => {
    const { askPerson } = await import('./question.ts');
    return askPerson(process, question, { secret: secret === 'secret', stop });
  };
  return { ask, confirm: async (question) => /^y(?:es)?$/i.test((await ask(`${question} [y/N] `)).trim()) };
}
