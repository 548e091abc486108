// Turns the records of the sandbox's writers and consumers into evidence.

import type { Consumer } from '../../demo/consumer.ts';
import type { LoggedRow, WriteLog } from '../../demo/write-log.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { ConsumerEvidence, WritePeriod } from './evidence.ts';

/** The ids in the table on the primary; null = no primary answered, or several did. */
export async function rowsOnPrimary(
  servers: readonly PostgresServer[],
  { table, rows }: WriteLog,
): Promise<ReadonlySet<number> | null> {
  const query = `set statement_timeout = '20s'; select array(select id::text from ${table}) as ids where not pg_is_in_recovery()`;
  const answers = await Promise.all(
    servers.map((server) => server.query<{ ids: string[] }>(query, [], rows.at(-1)?.database).catch(() => [])),
  );
  const [primary, ...others] = answers.flat();
  return primary === undefined || others.length > 0 ? null : new Set(primary.ids.map(Number));
}

/**
 * A row is due if it was sent after the consumer began to stream, or after a row that the consumer has was acknowledged. Earlier
 * rows may be older than the slot. Once the consumer has stopped, only rows committed before its last row are due.
 */
export function consumerEvidence(
  {
    slot,
    rows: received,
    firstStreamedAtMs,
    isStopped,
  }: Pick<Consumer, 'slot' | 'rows' | 'firstStreamedAtMs' | 'isStopped'>,
  rows: readonly Pick<LoggedRow, 'id' | 'sentAtMs' | 'acknowledgedAtMs'>[],
): ConsumerEvidence {
  const arrived = rows.filter(({ id }) => received.has(id));
  const fromMs = Math.min(firstStreamedAtMs ?? Infinity, arrived[0]?.acknowledgedAtMs ?? Infinity);
  const lowest = (some: typeof rows): number => some.reduce((least, { id }) => Math.min(least, id), Infinity);
  const firstRow = lowest(rows.filter(({ sentAtMs }) => sentAtMs > fromMs));
  if (!isStopped) return { slot, received, firstRow };
  const toMs = arrived.at(-1)?.sentAtMs ?? -Infinity;
  return { slot, received, firstRow, lastRow: lowest(rows.filter((row) => row.acknowledgedAtMs >= toMs)) - 1 };
}

/** The time since `sinceMs` in which the writer ran, not counting the wait for its first row. */
export function writePeriods({ rows, stoppedAtMs }: WriteLog, sinceMs: number): readonly WritePeriod[] {
  const acceptedAtMs = rows.map((row) => row.acknowledgedAtMs);
  const fromMs = Math.max(sinceMs, acceptedAtMs[0] ?? Infinity);
  const toMs = stoppedAtMs ?? performance.now();
  return fromMs < toMs ? [{ fromMs, toMs, acceptedAtMs }] : [];
}
