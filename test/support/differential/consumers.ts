import { expect } from 'vitest';
import {
  decodeDigests,
  type Decoder,
  type TransactionDigest,
} from '../../../src/commands/drill/postgres/decode-digests.ts';
import { compareDigests } from '../../../src/commands/drill/postgres/digests.ts';
import { parseLsn } from '../../../src/domain/lsn.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';

export const database = 'shop';

export interface TestSlot {
  /** With pgoutput, also the name of its publication. */
  readonly name: string;
  readonly plugin: 'test_decoding' | 'pgoutput';
  readonly twoPhase: boolean;
  /** Whether its consumer reads at all. */
  readonly moves: boolean;
}

export const plainSlots: readonly TestSlot[] = [
  { name: 'idle', plugin: 'test_decoding', twoPhase: false, moves: false },
  { name: 'lagging', plugin: 'test_decoding', twoPhase: false, moves: true },
  { name: 'everything', plugin: 'pgoutput', twoPhase: false, moves: true },
];

/** A template cannot produce a two-phase slot. */
export const allSlots: readonly TestSlot[] = [
  ...plainSlots,
  { name: 'two_phase', plugin: 'test_decoding', twoPhase: true, moves: true },
];

/** The workload keeps changing the tables, row filters and column lists of its publication. */
export const filteredSlot: TestSlot = { name: 'chosen', plugin: 'pgoutput', twoPhase: false, moves: true };

export function namesOf(slots: readonly TestSlot[]): readonly string[] {
  return slots.map(({ name }) => name);
}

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

function decoderOf({ name, plugin }: TestSlot): Decoder {
  return plugin === 'pgoutput' ? { plugin, publications: [name] } : { plugin };
}

/** Reads the slot as the drill does. `get` also advances it. */
export async function decode(
  server: PostgresServer,
  slot: TestSlot,
  mode: 'peek' | 'get',
  upTo: string,
): Promise<readonly TransactionDigest[]> {
  const { text, values, read } = decodeDigests(slot.name, decoderOf(slot), parseLsn(upTo)!, mode);
  return read(await server.query(text, values, database));
}

/** What a slot's consumer has yet to read. */
export interface Backlog {
  readonly slot: TestSlot;
  readonly from: string;
  readonly upTo: string;
  readonly transactions: readonly TransactionDigest[];
}

export async function backlogsOf(server: PostgresServer, slots: readonly TestSlot[]): Promise<readonly Backlog[]> {
  const upTo = await flushedEnd(server);
  const backlogs: Backlog[] = [];
  for (const slot of slots) {
    const [row] = await server.query<{ lsn: string }>(
      'select confirmed_flush_lsn::text as lsn from pg_replication_slots where slot_name = $1',
      [slot.name],
    );
    const transactions = await decode(server, slot, 'peek', upTo);
    const changes = transactions.reduce((sum, each) => sum + each.changes, 0);
    expect(changes, `the backlog of ${slot.name}`).toBeGreaterThan(slot === filteredSlot ? 20 : 1_000);
    backlogs.push({ slot, from: row!.lsn, upTo, transactions });
  }
  return backlogs;
}

/** The copies deliver exactly the backlogs to consumers that resume at their stored positions. */
export async function expectBacklogs(server: PostgresServer, backlogs: readonly Backlog[]): Promise<void> {
  for (const { slot, from, upTo, transactions } of backlogs) {
    // This fails if the copy is ahead of its consumer.
    await server.query('select pg_replication_slot_advance($1, $2)', [slot.name, from], database);
    const comparison = compareDigests(transactions, await decode(server, slot, 'peek', upTo));
    expect(comparison, `slot ${slot.name} on ${server.name}`).toEqual({ equal: transactions.length, difference: null });
  }
}
