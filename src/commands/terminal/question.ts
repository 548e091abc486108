import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { Interrupted } from '../../base/errors.ts';

/**
 * Asks a person for a line. What is typed to a `secret` question is not shown. Throws Interrupted on Ctrl-C, and where the input
 * ends without an answer.
 */
export async function askPerson(
  { stdin, stdout }: Pick<NodeJS.Process, 'stdin' | 'stdout'>,
  question: string,
  { secret, stop }: { readonly secret: boolean; readonly stop: AbortSignal },
): Promise<string> {
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: stdin, output: secret ? silent : stdout, terminal: true });
  const ended = new AbortController();
  // `readline` receives Ctrl-C as a key like any other.
  lines.once('SIGINT', () => ended.abort());
  lines.once('close', () => ended.abort());
  if (secret) stdout.write(question);
  try {
    return await lines.question(question, { signal: AbortSignal.any([stop, ended.signal]) });
  } catch (error) {
    if (!stop.aborted && !ended.signal.aborted) throw error;
    stdout.write('\n');
    throw new Interrupted('canceled; no further changes were made');
  } finally {
    if (secret) stdout.write('\n');
    lines.close();
  }
}
