import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The socket of a server on this host. */
export interface LocalSocket {
  readonly folder: string;
  readonly port: number;
}

/** The folders that PostgreSQL's packages use; most programs look in the first. */
const usualFolders = ['/var/run/postgresql', '/run/postgresql', '/tmp'];

/**
 * The Unix sockets on this host that listen like PostgreSQL's, one for each port, sorted by port. A connection pooler
 * such as PgBouncer has one, too. Systems without `/proc/net/unix`: those in the usual folders, where a killed server
 * may have left one.
 */
export async function localSockets(): Promise<readonly LocalSocket[]> {
  const table = await readFile('/proc/net/unix', 'utf8').catch(() => null);
  const found = table === null ? await inUsualFolders() : listeningIn(table);
  const rank = ({ folder }: LocalSocket): number => (usualFolders.indexOf(folder) + 4) % 4;
  const sorted = [...found].sort((a, b) => a.port - b.port || rank(a) - rank(b));
  return sorted.filter(({ port }, at) => sorted[at - 1]?.port !== port);
}

/** Reads the system's table of Unix sockets. */
export function listeningIn(table: string): readonly LocalSocket[] {
  const acceptsConnections = '00010000';
  return table.split('\n').flatMap((line) => {
    const [, flags, path] = /^\S+ \S+ \S+ (\S+) \S+ \S+ +\d+ (.+)$/.exec(line) ?? [];
    const socket = flags === acceptsConnections ? socketAt(path ?? '') : null;
    return socket === null ? [] : [socket];
  });
}

export function socketFile({ folder, port }: LocalSocket): string {
  return join(folder, `.s.PGSQL.${port}`);
}

function socketAt(path: string): LocalSocket | null {
  const [, folder, port] = /^(\/.*)\/\.s\.PGSQL\.(\d+)$/.exec(path) ?? [];
  return folder === undefined ? null : { folder, port: Number(port) };
}

async function inUsualFolders(): Promise<readonly LocalSocket[]> {
  const names = await Promise.all(
    usualFolders.map(async (folder) => (await readdir(folder).catch(() => [])).map((name) => join(folder, name))),
  );
  return names.flat().flatMap((path) => socketAt(path) ?? []);
}
