import { isAbsolute, resolve } from 'node:path';
import * as z from 'zod';
import { connect } from '../../../postgres/connection/client.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import type { Link } from '../../../postgres/files/links.ts';
import type { ProgramOption } from '../../../postgres/managed-settings.ts';
import type { Address, Credentials } from '../../../postgres/settings.ts';
import { tablespaceVolumes, type Volume, wholeVolume } from '../../../slots/postgres/volumes.ts';
import { replicationRole } from '../conf/upstream-conf.ts';
import { roomIn } from '../data/staging.ts';
import { installedMajor } from './own-volumes.ts';

/** Where a base backup puts what is outside the data directory. */
export interface Destinations {
  /** Null = in the data directory. */
  readonly wal: string | null;
  /** `location`: the directory on the source. */
  readonly tablespaces: readonly (Link & { readonly location: string })[];
}

/** WAL and tablespaces go where they were (`links`). The operator's options (`given`) take precedence. */
export async function destinationsOf(
  work: ManagedContext,
  links: readonly Link[],
  source: Address,
  given: readonly ProgramOption[],
  signal: AbortSignal,
): Promise<Destinations> {
  const linked = (name: string): string | undefined => links.find((link) => link.name === name)?.target;
  const mappings = given.flatMap(({ name, value }) => (name === 'tablespace-mapping' ? mappingIn(value ?? '') : []));
  const locations =
    (await locationsAt(work, source, signal)) ?? new Map(mappings.map(({ from }, at) => [`mapped-${at}`, from]));
  // The built-in tablespaces have no location.
  const outside = [...locations].filter(([, location]) => isAbsolute(location));
  const tablespaces = outside.map(([oid, location]) => {
    const name = `pg_tblspc/${oid}`;
    // Of several mappings of one directory, pg_basebackup uses the first.
    const target = mappings.find(({ from }) => from === resolve(location))?.to ?? linked(name) ?? location;
    return { name, text: target, target, location };
  });
  return { wal: given.findLast(({ name }) => name === 'waldir')?.value ?? linked('pg_wal') ?? null, tablespaces };
}

/** What is at the destinations already. */
export async function volumesAt(work: ManagedContext, { wal, tablespaces }: Destinations): Promise<readonly Volume[]> {
  const volumes = wal === null ? [] : [wholeVolume('pg_wal', wal)];
  for (const { target } of tablespaces) volumes.push(...(await tablespaceVolumes(target, await installedMajor(work))));
  return volumes;
}

/** The options of pg_basebackup for destinations that hold no data of this major version. */
export async function layoutOptions(
  work: ManagedContext,
  { wal, tablespaces }: Destinations,
): Promise<readonly ProgramOption[]> {
  const escaped = (path: string): string => path.replaceAll('=', '\\=');
  const options = wal === null ? [] : [{ name: 'waldir', value: wal }];
  for (const { location, target } of tablespaces) {
    const room = await roomIn(work, target, () => false);
    options.push({ name: 'tablespace-mapping', value: `${escaped(location)}=${escaped(room)}` });
  }
  return options;
}

/** An invalid mapping is left to pg_basebackup, which reports it. */
function mappingIn(value: string): readonly { readonly from: string; readonly to: string }[] {
  const [from = '', to = ''] = value.split(/(?<!\\)=/).map((path) => path.replaceAll('\\=', '='));
  return isAbsolute(from) && isAbsolute(to) ? [{ from: resolve(from), to: resolve(to) }] : [];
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

/** The directory of each tablespace, by its OID. */
function tablespaceLocations(): Statement<ReadonlyMap<string, string>> {
  const row = z.object({ oid: z.string(), location: z.string() });
  return {
    verb: 'list the tablespaces',
    text: 'SELECT oid::pg_catalog.text, pg_catalog.pg_tablespace_location(oid) AS location FROM pg_catalog.pg_tablespace',
    values: [],
    read: (rows) => new Map(rowsOf(row)(rows).map(({ oid, location }) => [oid, location])),
  };
}
