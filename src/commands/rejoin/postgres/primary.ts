// The primary that the local server is to follow. The servers are asked, because after a promotion the keys are outdated for a while.

import * as z from 'zod';
import { describeError } from '../../../base/errors.ts';
import { listed } from '../../../base/listed.ts';
import type { WalLine } from '../../../domain/lead.ts';
import { withinCluster } from '../../../domain/server-evidence.ts';
import type { UrlAddress } from '../../../domain/url.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';
import { historyFileName } from '../../../postgres/files/data-directory.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import { walEnd } from '../../../postgres/sql/read-wal.ts';
import { systemIdentifier } from '../../../postgres/sql/system-identifier.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';
import type { Host } from '../../host/host-command.ts';
import { membersBeside } from '../../promote/ask-servers.ts';

export interface Primary extends WalLine {
  readonly name: string;
  readonly address: UrlAddress;
  readonly systemIdentifier: string;
  readonly segmentBytes: number;
  readonly pageBytes: number;
  /** Left from its time as a standby; empty = it has none, or the agent's role may not read it. */
  readonly conninfo: string;
  readonly synchronousNames: string;
}

/** Throws unless exactly one other member answers as a primary, and the cluster has not moved on to a later timeline. */
export async function findPrimary(host: Host): Promise<Primary> {
  const { config, ports, keys, stop } = host;
  const ofScope = keys.initialize?.value ?? '';
  const asked = await Promise.all(
    membersBeside(keys, config.name).map(async (member) => {
      const answer = await ports.evidence.askServer(member.address, stop);
      return { ...member, kind: withinCluster(answer, ofScope === '' ? null : ofScope).kind };
    }),
  );
  const primaries = asked.filter(({ kind }) => kind === 'primary');
  const [only] = primaries;
  if (only === undefined) {
    const refusing = asked.filter(({ kind }) => kind === 'error').map(({ name }) => name);
    const why = refusing.length === 0 ? '' : `, and the agent's role could not log in to ${listed(refusing)}`;
    throw new Error(`no other member answers as a primary${why}; slotkeeper status says what to do`);
  }
  if (primaries.length > 1)
    throw new Error(`${listed(primaries.map(({ name }) => name))} are primaries; slotkeeper status says which to stop`);
  const primary = await onPrimary(host, only.address, (connection) => describe(connection, only, stop)).catch(
    (cause: unknown) => {
      throw new Error(`could not examine the primary, ${only.name}: ${describeError(cause)}`, { cause });
    },
  );
  if (primary.timeline < (keys.status?.value?.extras?.timeline ?? 0))
    throw new Error(`${only.name} is a former primary, and lacks later commits; slotkeeper status says what to do`);
  return primary;
}

export async function onPrimary<T>(
  { work: { settings }, stop }: Host,
  address: UrlAddress,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  const options = { connectTimeoutMs: settings.timeouts.connectMs, statementTimeoutMs: settings.timeouts.lookMs };
  const connection = await connect(
    { ...address, database: settings.address.database },
    settings.credentials,
    options,
    stop,
  );
  try {
    return await use(connection);
  } finally {
    await connection.close();
  }
}

async function describe(
  connection: Connection,
  { name, address }: Pick<Primary, 'name' | 'address'>,
  signal: AbortSignal,
): Promise<Primary> {
  const { timeline, segmentBytes, pageBytes } = await connection.run(walEnd(), signal);
  if (timeline === null) throw new Error('it is no longer a primary');
  const history =
    timeline === 1 ? null : await connection.run(readBinaryFile(`pg_wal/${historyFileName(timeline)}`), signal);
  return {
    name,
    address,
    systemIdentifier: await connection.run(systemIdentifier(), signal),
    timeline,
    switches: switchesIn(history?.toString() ?? ''),
    segmentBytes,
    pageBytes,
    ...(await connection.run(replicationSettings(), signal)),
  };
}

function replicationSettings(): Statement<Pick<Primary, 'conninfo' | 'synchronousNames'>> {
  return {
    verb: 'read the replication settings',
    // `current_setting` would fail for a role that may not read the setting.
    text: `
SELECT coalesce((SELECT setting FROM pg_catalog.pg_settings WHERE name = 'primary_conninfo'), '') AS conninfo,
  pg_catalog.current_setting('synchronous_standby_names') AS "synchronousNames"`,
    values: [],
    read: oneRow(z.object({ conninfo: z.string(), synchronousNames: z.string() })),
  };
}

/** Whether a standby uses this slot, and has caught up. */
export function isStreaming(slot: string): Statement<boolean> {
  return {
    verb: `check the stream of slot ${slot}`,
    text: `
SELECT EXISTS (
  SELECT FROM pg_catalog.pg_replication_slots AS s JOIN pg_catalog.pg_stat_replication AS r ON r.pid = s.active_pid
  WHERE s.slot_name = $1::name AND r.state = 'streaming') AS "isStreaming"`,
    values: [slot],
    read: (rows) => oneRow(z.object({ isStreaming: z.boolean() }))(rows).isStreaming,
  };
}
