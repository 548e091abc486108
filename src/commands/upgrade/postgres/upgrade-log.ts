import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { redact } from '../../../base/redact.ts';

const namedLog = /last few lines of "([^"]+)"/;
const errorLine = /\b(error|ERROR|FATAL|PANIC): /;

/**
 * The last errors in the log to which the output of pg_upgrade refers; `folder` is its working directory. The statements are
 * left out, because they may contain passwords.
 */
export async function loggedErrors(output: string, folder: string): Promise<readonly string[]> {
  const name = namedLog.exec(output)?.[1];
  if (name === undefined) return [];
  const log = await readFile(resolve(folder, name), 'utf8').catch(() => '');
  const errors = log.split('\n').filter((line) => errorLine.test(line) && !line.startsWith('Command was:'));
  return errors.slice(-3).map((line) => redact(line).slice(0, 500));
}
