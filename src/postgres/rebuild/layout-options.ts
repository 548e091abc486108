import { basename } from 'node:path';
import { connect } from '../connection/client.ts';
import type { Address, Credentials } from '../settings.ts';
import { tablespaceLocations } from '../sql/tablespace-locations.ts';
import type { KeptLayout } from '../data/kept-layout.ts';
import { isTablespace } from '../files/links.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import type { ProgramOption } from '../managed-settings.ts';
import { roomIn } from '../data/staging.ts';
import { replicationRole } from '../conf/upstream-conf.ts';

/** The options of pg_basebackup that put WAL and tablespaces where they were. The operator's own (`given`) take precedence. */
export async function layoutOptions(
  work: ManagedContext,
  { links, major }: KeptLayout,
  source: Address,
  given: readonly ProgramOption[],
  signal: AbortSignal,
): Promise<readonly ProgramOption[]> {
  const options = links
    .filter(({ name }) => name === 'pg_wal')
    .map(({ target }) => ({ name: 'waldir', value: target }));
  const spaces = links.filter(isTablespace);
  const locations = spaces.length === 0 ? null : await locationsAt(work, source, signal);
  const escaped = (path: string): string => path.replaceAll('=', '\\=');
  const mappings = given.filter(({ name }) => name === 'tablespace-mapping').map(({ value }) => value ?? '');
  for (const { name, target } of spaces) {
    const location = locations?.get(basename(name));
    if (location === undefined) continue;
    const from = `${escaped(location)}=`;
    if (mappings.some((mapping) => mapping.startsWith(from) && mapping !== from + escaped(target))) continue;
    const room = await roomIn(work, target, (entry) => entry.startsWith(`PG_${major ?? ''}`));
    options.push({ name: 'tablespace-mapping', value: from + escaped(room) });
  }
  // Of several mappings of one directory, pg_basebackup uses the first.
  return [...options, ...given];
}

/** Null = the source admits this host for replication only. Its own locations are used then. */
async function locationsAt(
  work: ManagedContext,
  source: Address,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string> | null> {
  const { credentials, rewind, timeouts } = work.settings;
  const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs };
  for (const role of new Set<Credentials>([credentials, rewind ?? credentials, replicationRole(work)])) {
    const connection = await connect(source, role, options, signal).catch(() => null);
    if (connection === null) continue;
    try {
      return await connection.run(tablespaceLocations(), signal);
    } finally {
      await connection.close();
    }
  }
  return null;
}
