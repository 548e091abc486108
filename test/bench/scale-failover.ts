import type { SandboxCluster, SandboxMember } from '../sandbox/cluster.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { eventually } from '../support/eventually.ts';

const timeoutMs = 120_000;
const marker = 'written before the failover';

/**
 * Kills the primary and its agent, and resolves to the milliseconds until the standby is the primary. Throws unless each of the
 * `slots` then delivers a change that was unread before the failover.
 */
export async function failOverWithSlots(
  cluster: SandboxCluster,
  [primary, standby]: readonly [SandboxMember, SandboxMember],
  databases: readonly string[],
  slots: number,
): Promise<number> {
  for (const database of databases) {
    await primary.server.query(`SELECT pg_logical_emit_message(true, 'bench', $1::text)`, [marker], database);
  }
  const [end] = await primary.server.query<{ lsn: string }>('SELECT pg_current_wal_lsn() AS lsn');
  await eventually(
    async () => (await standby.server.query('SELECT WHERE pg_last_wal_replay_lsn() >= $1', [end!.lsn])).length === 1,
    { what: 'the standby to replay the last changes', timeoutMs },
  );
  const killedAtMs = performance.now();
  await Promise.all([primary.agent.kill(), primary.server.kill()]);
  await eventually(async () => (await fetch(`${standby.agent.restUrl}/primary`)).ok, {
    what: 'the standby to be promoted',
    timeoutMs,
  });
  const tookMs = performance.now() - killedAtMs;
  await eventually(async () => (await cluster.read()).status?.value?.extras?.timeline === 2, {
    what: 'the new leader to publish its slots',
    timeoutMs,
    intervalMs: 500,
  });
  const gaps = ((await cluster.read()).slotHistory?.value ?? []).flatMap((entry) => entry.gaps);
  let kept = 0;
  for (const database of databases) kept += await countDelivering(standby.server, database, end!.lsn);
  if (kept !== slots || gaps.length > 0)
    throw new Error(`${kept} of ${slots} slots survived the failover, and the history has ${gaps.length} gaps`);
  return tookMs;
}

async function countDelivering(server: PostgresServer, database: string, until: string): Promise<number> {
  const rows = await server.query(
    `SELECT FROM (SELECT slot_name FROM pg_replication_slots WHERE database = current_database() OFFSET 0) slots
     WHERE EXISTS (
       SELECT FROM pg_logical_slot_peek_binary_changes(slot_name, $1, NULL,
         'proto_version', '1', 'publication_names', 'everything', 'messages', 'true')
       WHERE position(convert_to($2, 'UTF8') IN data) > 0)`,
    [until, marker],
    database,
  );
  return rows.length;
}
