import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { redact } from '../../../base/redact.ts';

const namedLog = /last few lines of "([^"]+)"/;
/** A program's error, or the server's. After a quotation mark, the same words are part of a statement that psql has echoed. */
const errorLine = /^\w+: error: |^[^']*\b(ERROR|FATAL|PANIC): {2}/;
/** The server indents the further lines of a statement. */
const statementLine = /\bSTATEMENT: |^LINE \d+: |^\s/;

/**
 * The last errors in the log to which the output of pg_upgrade refers; `folder` is its working directory. The statements are
 * left out, because they may contain passwords.
 */
export async function loggedErrors(output: string, folder: string): Promise<readonly string[]> {
  const name = namedLog.exec(output)?.[1];
  if (name === undefined) return [];
  const log = await readFile(resolve(folder, name), 'utf8').catch(() => '');
  // pg_restore exits after it has printed the statement that failed, which can have many lines.
  const [before = ''] = log.split('\nCommand was:', 1);
  const errors = before.split('\n').filter((line) => errorLine.test(line) && !statementLine.test(line));
  return errors.slice(-3).map((line) => redact(line).slice(0, 500));
}
