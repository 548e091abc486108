// What a rewind asks the source before it starts.
import { describeError } from '../../../base/errors.ts';
import type { Upstream, WalLine } from '../../../domain/lead.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { historyFileName } from '../../../postgres/files/data-directory.ts';
import { ServerError } from '../../../postgres/port.ts';
import { controlTimeline } from '../../../postgres/sql/control-timeline.ts';
import { mayReadBinaryFile, readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';
import { NothingChanged } from '../data/unfinished.ts';
import { checkpoint, isInRecovery, isTimelineInControlFile } from '../sql/recovery-state.ts';

async function asRewindRole<T>(
  { settings }: ManagedContext,
  { host, port }: Upstream,
  database: string,
  signal: AbortSignal,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  const { rewind: role, credentials, timeouts } = settings;
  const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs };
  const connection = await connect({ host, port, database }, role ?? credentials, options, signal);
  try {
    return await use(connection);
  } finally {
    await connection.close();
  }
}

/** Throws unless the source is a primary that admits the role of pg_rewind. */
export async function expectPrimary(
  work: ManagedContext,
  source: Upstream,
  database: string,
  signal: AbortSignal,
): Promise<void> {
  if (await asRewindRole(work, source, database, signal, (connection) => connection.run(isInRecovery(), signal)))
    throw new Error(`${source.member} is not a primary`);
}

export async function sourceLine(
  work: ManagedContext,
  source: Upstream,
  database: string,
  timeline: number,
  signal: AbortSignal,
): Promise<WalLine> {
  if (timeline === 1) return { timeline, switches: [] };
  const read = readBinaryFile(`pg_wal/${historyFileName(timeline)}`);
  const history = await asRewindRole(work, source, database, signal, async (connection) => {
    // Without the privilege pg_rewind would fail too, but a copy would succeed. Without a readable file neither would.
    if (!(await connection.run(mayReadBinaryFile(), signal)))
      throw new NothingChanged(`the role of pg_rewind may not execute pg_read_binary_file(text) on ${source.member}`);
    return connection.run(read, signal).catch((cause: unknown) => {
      throw new Error(`the timeline history of ${source.member} is not readable: ${describeError(cause)}`, { cause });
    });
  });
  return { timeline, switches: switchesIn(history.toString()) };
}

/**
 * pg_rewind reads the source's timeline from its control file, which contains the former one until the first checkpoint
 * after a promotion (FACTS 4). Resolves to the present one.
 */
export async function untilTimelineIsKnown(
  work: ManagedContext,
  source: Upstream,
  database: string,
  signal: AbortSignal,
): Promise<number> {
  const { credentials, timeouts } = work.settings;
  const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: 0 };
  const connection = await connect({ host: source.host, port: source.port, database }, credentials, options, signal);
  try {
    const isKnown = await connection.run(isTimelineInControlFile(), signal);
    if (isKnown === null) throw new ServerError(`rewind: ${source.member} is not a primary`, 'refused', null);
    if (!isKnown) await connection.run(checkpoint(), signal);
    return await connection.run(controlTimeline(), signal);
  } finally {
    await connection.close();
  }
}
