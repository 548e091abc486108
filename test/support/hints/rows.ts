// Rows that following a hint must not lose: neither on the primary, nor for the consumer of the slot `orders`.

import { expect } from 'vitest';
import type { SandboxCluster, SandboxMember } from '../../sandbox/cluster.ts';
import { timeoutMs } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';

export const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };

interface Marks {
  readonly written: number[];
  /** Those that were written while the slot existed, and that it has not delivered yet. */
  readonly due: Set<number>;
}

const marksOf = new WeakMap<SandboxCluster['members'], Marks>();

function marks({ members }: SandboxCluster): Marks {
  if (!marksOf.has(members)) marksOf.set(members, { written: [], due: new Set() });
  return marksOf.get(members)!;
}

export async function runningPrimaries({ members }: SandboxCluster): Promise<readonly SandboxMember[]> {
  const all = [...members.values()];
  const areStandbys = await Promise.all(all.map(({ server }) => server.isInRecovery().catch(() => true)));
  return all.filter((_, at) => !areStandbys[at]);
}

export function onlyPrimary(cluster: SandboxCluster): Promise<SandboxMember> {
  return eventually(
    async () => {
      const [primary, ...others] = await runningPrimaries(cluster);
      return others.length === 0 && primary;
    },
    { what: 'one primary', timeoutMs },
  );
}

/** Commits a row. Call it before the fault if there will be no single primary when the hint is followed. */
export async function markRow(cluster: SandboxCluster, on?: SandboxMember): Promise<void> {
  const { server } = on ?? (await onlyPrimary(cluster));
  const { written, due } = marks(cluster);
  const id = written.length + 1;
  const slots = await server.query(
    `select from pg_replication_slots where slot_name = 'orders' and plugin = 'test_decoding' and confirmed_flush_lsn is not null`,
  );
  await server.query(`create table if not exists marks (id int primary key); insert into marks values (${id})`);
  written.push(id);
  if (slots.length > 0) due.add(id);
}

/** Reads the slot as its consumer does, which also advances it. */
export async function consume(cluster: SandboxCluster): Promise<void> {
  const { server } = await onlyPrimary(cluster);
  // The agent uses the slot for a moment now and then.
  const changes = await eventually(
    () => server.query<{ data: string }>(`select data from pg_logical_slot_get_changes('orders', null, null)`),
    { what: 'the changes of orders', timeoutMs: 10_000 },
  );
  for (const { data } of changes)
    marks(cluster).due.delete(Number(/marks: INSERT: id\[integer\]:(\d+)/.exec(data)?.[1]));
}

/** For a test that destroys the slot on purpose, before it follows the hint. */
export function forgetUndelivered(cluster: SandboxCluster): void {
  marks(cluster).due.clear();
}

export async function expectRowsKept(cluster: SandboxCluster): Promise<void> {
  const { written, due } = marks(cluster);
  expect(written, 'no row was marked, so none can be missed').not.toEqual([]);
  const { server } = await onlyPrimary(cluster);
  const rows = await server.query<{ id: number }>('select id from marks order by id');
  expect(rows.map(({ id }) => id)).toEqual(written);
  if (due.size > 0) await consume(cluster);
  expect([...due], 'rows that the slot has not delivered').toEqual([]);
}
