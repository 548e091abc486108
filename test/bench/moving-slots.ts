import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import type { PostgresServer } from '../sandbox/postgres-server.ts';

const moveEveryMs = 2_000;
const sampleEveryMs = 100;

/** A position that all slots of a database reached on the primary, and when their copies did. */
export interface Move {
  readonly database: string;
  readonly position: bigint;
  readonly atMs: number;
  copiedAtMs: number | null;
}

export async function createDatabases(primary: PostgresServer, databases: readonly string[]): Promise<void> {
  await primary.query('CREATE TABLE events (id int); CREATE PUBLICATION everything FOR ALL TABLES', [], 'template1');
  for (const database of databases) await primary.query(`CREATE DATABASE ${database}`);
  await primary.query('CHECKPOINT');
}

/**
 * Until `stop`: writes a row to `events` in each database and advances its slots, every two seconds on average. The pauses vary, because
 * fixed ones would lock in phase with the agents and decide the lag. `onPid` receives each backend.
 */
export async function moveSlots(
  primary: PostgresServer,
  databases: readonly string[],
  moves: Move[],
  stop: AbortSignal,
  onPid?: (pid: number) => void,
): Promise<void> {
  const moveIn = (database: string, index: number): Promise<void> =>
    primary.withClient(async (client) => {
      onPid?.(await backendOf(client));
      await client.query('SET log_min_messages = fatal');
      const firstAtMs = performance.now() + (moveEveryMs * index) / databases.length;
      for (let round = 0; !stop.aborted; round += 1) {
        await delay(Math.max(0, firstAtMs + (round + ((round * Math.SQRT2) % 1)) * moveEveryMs - performance.now()));
        await client.query('INSERT INTO events VALUES (1)');
        const { rows } = await client
          .query<{ position: string | null }>(
            `SELECT min((pg_replication_slot_advance(slot_name, (SELECT pg_current_wal_flush_lsn()))).end_lsn - '0/0') AS position
           FROM pg_replication_slots WHERE database = current_database() AND NOT active AND slot_name LIKE 'slot\\_%'`,
          )
          .catch((error: unknown) => {
            // The agent itself may move a new slot that nobody has read yet.
            if (error instanceof pg.DatabaseError && error.code?.startsWith('55') === true) return { rows: [] };
            throw error;
          });
        const position = rows[0]?.position ?? null;
        if (position !== null)
          moves.push({ database, position: BigInt(position), atMs: performance.now(), copiedAtMs: null });
      }
    }, database);
  await Promise.all(databases.map(moveIn));
}

/** Until `stop`: notes when the last copy of each move arrives. `onPid` receives the sampling backend. */
export function watchCopies(
  standby: PostgresServer,
  moves: readonly Move[],
  onPid: (pid: number) => void,
  stop: AbortSignal,
): Promise<void> {
  return standby.withClient(async (client) => {
    onPid(await backendOf(client));
    while (!stop.aborted) {
      const { rows } = await client.query<{ database: string; position: string }>(
        `SELECT database, min(confirmed_flush_lsn - '0/0') AS position FROM pg_replication_slots
         WHERE slot_name LIKE 'slot\\_%' AND confirmed_flush_lsn IS NOT NULL GROUP BY 1`,
      );
      const reached = new Map(rows.map(({ database, position }) => [database, BigInt(position)]));
      for (const move of moves)
        if (move.position <= (reached.get(move.database) ?? 0n)) move.copiedAtMs ??= performance.now();
      await delay(sampleEveryMs);
    }
  });
}

async function backendOf(client: pg.Client): Promise<number> {
  return (await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')).rows[0]!.pid;
}
