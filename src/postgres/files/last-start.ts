import { join } from 'node:path';
import { textOf } from './durable-file.ts';

/** The command line of a server. `program`: its absolute path. */
export interface LastStart {
  readonly program: string;
  readonly args: readonly string[];
}

/** The last start on a data directory, also after the server has stopped; null = none is recorded. Throws if that is unreadable. */
export async function lastStartOn(root: string): Promise<LastStart | null> {
  return parseLastStart((await textOf(join(root, 'postmaster.opts'))) ?? '');
}

/**
 * The server puts each argument between double quotes and escapes nothing, so the line must not be read as a shell would. An
 * argument that itself contains `" "` cannot be told from two.
 */
export function parseLastStart(text: string): LastStart | null {
  const line = text.replace(/\n$/, '');
  if (line === '') return null;
  const programEnd = line.indexOf(' "');
  if (programEnd === -1) return { program: line, args: [] };
  const quoted = line.slice(programEnd + 1);
  return { program: line.slice(0, programEnd), args: quoted.slice(1, -1).split('" "') };
}
