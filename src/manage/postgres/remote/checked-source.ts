import type { DataSource, SourceIdentity } from '../../../domain/source.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import { isReadOnly } from '../../../postgres/connection/read-only.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ServerError } from '../../../postgres/port.ts';
import { identifySystem } from '../../../postgres/sql/identify-system.ts';
import { walEnd } from '../../../postgres/sql/read-wal.ts';
import { systemIdentifier } from '../../../postgres/sql/system-identifier.ts';
import { replicationRole } from '../conf/upstream-conf.ts';
import { oneSource } from './one-source.ts';

/**
 * As `oneSource`, but throws if that server belongs to another cluster, or is a primary other than the leader. A server
 * that cannot be asked passes: the caller's own login then fails, unless a replica method needs none.
 */
export async function checkedSource(
  work: ManagedContext,
  source: DataSource,
  signal: AbortSignal,
): Promise<DataSource> {
  const one = await oneSource(work, source, signal);
  const { expected } = source;
  if (expected === undefined) return one;
  const found = await identityOf(work, one, signal);
  const why = found === null ? null : differenceOf(found, expected);
  if (why === null) return { ...one, expected };
  throw new ServerError(`the server at ${one.host}:${one.port} is not ${one.member}: ${why}`, 'refused', null);
}

function differenceOf(found: SourceIdentity, expected: SourceIdentity): string | null {
  if (found.systemIdentifier !== expected.systemIdentifier)
    return `its system identifier is ${found.systemIdentifier}, and this cluster's is ${expected.systemIdentifier}`;
  const [actual, wanted] = [found.primaryTimeline, expected.primaryTimeline];
  return actual === null || wanted === null || actual === wanted
    ? null
    : `it is a primary on timeline ${actual}, and the leader is on timeline ${wanted}`;
}

/** Null = the server admits none of the agent's roles, or does not answer. */
async function identityOf(
  work: ManagedContext,
  { host, port }: DataSource,
  signal: AbortSignal,
): Promise<SourceIdentity | null> {
  const { address, credentials, rewind, timeouts } = work.settings;
  const logins = [
    { role: rewind ?? credentials, database: address.database, replication: false, ask: bySql },
    { role: replicationRole(work), database: 'replication', replication: 'physical', ask: byReplication },
  ] as const;
  for (const { role, database, replication, ask } of logins) {
    const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs, replication };
    const connection = await connect({ host, port, database }, role, options, signal).catch(() => null);
    if (connection === null) continue;
    try {
      return await ask(connection, signal);
    } catch (error) {
      // The role may lack a privilege. Any other failure leaves open who has answered.
      if (!(error instanceof ServerError && error.trouble === 'refused')) throw error;
    } finally {
      await connection.close();
    }
  }
  signal.throwIfAborted();
  return null;
}

async function bySql(connection: Connection, signal: AbortSignal): Promise<SourceIdentity> {
  const { timeline } = await connection.run(walEnd(), signal);
  return { systemIdentifier: await connection.run(systemIdentifier(), signal), primaryTimeline: timeline };
}

async function byReplication(connection: Connection, signal: AbortSignal): Promise<SourceIdentity> {
  const system = await connection.run(identifySystem(), signal);
  const isPrimary = !(await connection.run(isReadOnly(), signal));
  return { systemIdentifier: system.systemIdentifier, primaryTimeline: isPrimary ? system.timeline : null };
}
