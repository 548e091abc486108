import { expect } from 'vitest';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';

export const database = 'shop';

export interface TestSlot {
  readonly name: string;
  readonly plugin: 'test_decoding' | 'pgoutput';
  readonly twoPhase: boolean;
  /** Whether its consumer reads at all. */
  readonly moves: boolean;
}

export const plainSlots: readonly TestSlot[] = [
  { name: 'idle', plugin: 'test_decoding', twoPhase: false, moves: false },
  { name: 'lagging', plugin: 'test_decoding', twoPhase: false, moves: true },
  { name: 'binary', plugin: 'pgoutput', twoPhase: false, moves: true },
];

/** A template cannot produce a two-phase slot. */
export const allSlots: readonly TestSlot[] = [
  ...plainSlots,
  { name: 'two_phase', plugin: 'test_decoding', twoPhase: true, moves: true },
];

export async function createSlots(server: PostgresServer, slots: readonly TestSlot[]): Promise<void> {
  for (const { name, plugin, twoPhase } of slots)
    await server.query(
      'select pg_create_logical_replication_slot($1, $2, false, $3)',
      [name, plugin, twoPhase],
      database,
    );
}

/** Commits a transaction, so that all earlier WAL is flushed, and returns the end of the WAL. */
export async function flushedEnd(server: PostgresServer): Promise<string> {
  await server.query(`select pg_logical_emit_message(true, 'test', 'flush')`, [], database);
  const [row] = await server.query<{ lsn: string }>('select pg_current_wal_flush_lsn()::text as lsn');
  return row!.lsn;
}

/** One line for each message, with its position, its transaction, and every column's name, type and value. */
export async function decode(
  server: PostgresServer,
  { name, plugin }: TestSlot,
  mode: 'peek' | 'get',
  upTo: string,
): Promise<readonly string[]> {
  const sql =
    plugin === 'pgoutput'
      ? `select concat_ws(' ', lsn, xid, encode(data, 'escape')) as line
           from pg_logical_slot_${mode}_binary_changes($1, $2, null, 'proto_version', '1', 'publication_names', 'everything')`
      : `select concat_ws(' ', lsn, xid, data) as line
           from pg_logical_slot_${mode}_changes($1, $2, null, 'skip-empty-xacts', '1')`;
  return (await server.query<{ line: string }>(sql, [name, upTo], database)).map(({ line }) => line);
}

/** What a slot's consumer has yet to read. */
export interface Backlog {
  readonly slot: TestSlot;
  readonly from: string;
  readonly upTo: string;
  readonly lines: readonly string[];
}

export async function backlogsOf(server: PostgresServer, slots: readonly TestSlot[]): Promise<readonly Backlog[]> {
  const upTo = await flushedEnd(server);
  const backlogs: Backlog[] = [];
  for (const slot of slots) {
    const [row] = await server.query<{ lsn: string }>(
      'select confirmed_flush_lsn::text as lsn from pg_replication_slots where slot_name = $1',
      [slot.name],
    );
    backlogs.push({ slot, from: row!.lsn, upTo, lines: await decode(server, slot, 'peek', upTo) });
  }
  return backlogs;
}

/** The copies deliver exactly the backlogs to consumers that resume at their stored positions. */
export async function expectBacklogs(server: PostgresServer, backlogs: readonly Backlog[]): Promise<void> {
  for (const { slot, from, upTo, lines } of backlogs) {
    expect(lines.length, `the backlog of ${slot.name}`).toBeGreaterThan(1_000);
    // This fails if the copy is ahead of its consumer.
    await server.query('select pg_replication_slot_advance($1, $2)', [slot.name, from], database);
    const found = await decode(server, slot, 'peek', upTo);
    const differing = lines.findIndex((line, index) => line !== found[index]);
    const at = differing === -1 ? lines.length : differing;
    expect(found[at], `message ${at + 1} of slot ${slot.name} on ${server.name}`).toBe(lines[at]);
  }
}
