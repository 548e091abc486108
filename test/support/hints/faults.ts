// Faults that several hint tests bring about.

import process from 'node:process';
import pg from 'pg';
import type { SandboxCluster } from '../../sandbox/cluster.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { timeoutMs } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import { consume, onlyPrimary } from './rows.ts';

/** No new connection is accepted, and no signal is handled. Open sessions and streams continue. */
export async function suspendPostmaster(server: PostgresServer): Promise<void> {
  process.kill((await server.postmasterPid())!, 'SIGSTOP');
}

/**
 * Makes the primary remove the WAL that it has written so far, and the next file. The consumer of `orders` keeps up. Unused physical
 * slots are advanced, except the one named `kept`, which `max_slot_wal_keep_size` must invalidate.
 */
export async function removeWal(cluster: SandboxCluster, kept = ''): Promise<void> {
  const { server } = await onlyPrimary(cluster);
  const switchWal = `select pg_logical_emit_message(true, 'filler', ''), pg_switch_wal()`;
  await server.query(switchWal);
  const [next] = await server.query<{ file: string }>('select pg_walfile_name(pg_current_wal_lsn() + 1) as file');
  await eventually(
    async () => {
      await server.query(switchWal);
      // A logical slot releases WAL only up to a record of the running transactions that its consumer has passed.
      await server.query('select pg_log_standby_snapshot()');
      await consume(cluster);
      await server.query(
        `select pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) from pg_replication_slots
          where slot_type = 'physical' and not active and restart_lsn is not null and slot_name <> $1`,
        [kept],
      );
      await server.query('checkpoint');
      return (await server.query('select from pg_ls_waldir() where name = $1', [next?.file])).length === 0;
    },
    { what: `the removal of ${next?.file}`, timeoutMs, intervalMs: 500 },
  );
}

/** Runs `work` while a consumer that confirms nothing streams from the slot. */
export async function whileStreaming(
  { host, port }: PostgresServer,
  { user, slot, from = '0/0' }: { readonly user: string; readonly slot: string; readonly from?: string },
  work: () => Promise<unknown>,
): Promise<void> {
  const login = { host, port, user, database: 'postgres', replication: 'database' };
  const consumer = new pg.Client({ ...login, options: '-c wal_sender_timeout=0' }).on('error', () => undefined);
  await consumer.connect();
  try {
    // The agent uses the slot for a moment now and then.
    await eventually(
      () =>
        new Promise<true>((resolve, reject) => {
          consumer.connection.once('replicationStart', () => resolve(true));
          consumer.query(`START_REPLICATION SLOT ${slot} LOGICAL ${from}`).catch(reject);
        }),
      { what: `a stream from ${slot}`, timeoutMs },
    );
    await work();
  } finally {
    await consumer.end();
  }
}
