import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Who wrote the server's `postgresql.conf`. `unknown`: it does not exist, or cannot be read. */
export type ConfAuthor = 'patroni' | 'other' | 'unknown';

const patroniHeader = /^# It will be overwritten by Patroni!$/m;

/** Patroni rewrites that file under a header of its own before it starts a server. `configDir`: null = not known. */
export async function confAuthor(dataDir: string, configDir: string | null): Promise<ConfAuthor> {
  const path = configDir === null ? await lastConfFile(dataDir) : join(configDir, 'postgresql.conf');
  const text = await readFile(path, 'utf8').catch(() => null);
  if (text === null) return 'unknown';
  return patroniHeader.test(text.split('\n', 2).join('\n')) ? 'patroni' : 'other';
}

/** `postmaster.opts` has the command line of the last start, also after the server has stopped. */
async function lastConfFile(dataDir: string): Promise<string> {
  const command = await readFile(join(dataDir, 'postmaster.opts'), 'utf8').catch(() => '');
  return /"(?:--)?config[-_]file=(\/[^"]+)"/.exec(command)?.[1] ?? join(dataDir, 'postgresql.conf');
}
