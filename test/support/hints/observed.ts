// The starting point of most hint tests: alpha leads with `ha: observe`, and beta has a ready copy of the slot `orders`.

import { currentStatus } from '../../../src/cluster/members.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { timeoutMs, untilLeads, untilReady, verdictIn } from '../cluster-state.ts';
import { type ClusterUnderTest, memberSlots } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { consume, markRow, orders } from './rows.ts';

type Settings = Readonly<Record<string, unknown>>;

/** Replaces the configuration. The members' slots and `orders` are always declared. */
export function configureWith(cluster: ClusterUnderTest, slots: Settings = {}, others: Settings = {}): Promise<void> {
  return cluster.configure({ slots: { ...memberSlots(cluster), orders, ...slots }, ...others });
}

export async function startObserved(cluster: ClusterUnderTest): Promise<void> {
  await configureWith(cluster);
  await cluster.startAgents();
  await untilLeads(cluster, 'alpha');
  await consumeUntilCopied(cluster);
}

export function untilCopied(cluster: ClusterUnderTest, ...slots: readonly string[]): Promise<void> {
  return untilReady(cluster, slots, ['beta'], 'alpha');
}

/** The standby can copy a slot that is older than its template only after the consumer has advanced. */
export async function consumeUntilCopied(cluster: ClusterUnderTest): Promise<void> {
  await eventually(
    async () => {
      await markRow(cluster);
      await consume(cluster);
      return verdictIn(await cluster.read(), 'beta', 'orders')?.kind === 'ready';
    },
    { what: 'a ready copy of orders', timeoutMs, intervalMs: 1_000 },
  );
}

export function untilLost(cluster: ClusterUnderTest, slot: string): Promise<true> {
  return eventually(async () => currentStatus(await cluster.read())?.extras?.lost.has(slot), {
    what: `the loss of ${slot}`,
    timeoutMs,
  });
}

/** The leader reports the slot neither as present nor as lost. */
export function untilForgotten(cluster: ClusterUnderTest, slot: string): Promise<true> {
  return eventually(
    async () => {
      const { logical, physical, lost } = currentStatus(await cluster.read())!.extras!;
      return ![logical, physical, lost].some((slots) => slots.has(slot));
    },
    { what: `the leader to forget ${slot}`, timeoutMs },
  );
}

export function untilRow(server: PostgresServer, query: string): Promise<true> {
  return eventually(async () => (await server.query(query)).length > 0, { what: `a row of ${query}`, timeoutMs });
}

/** Creates a logical slot on beta, as a consumer does that reads there. */
export async function createOnStandby(cluster: ClusterUnderTest, slot: string): Promise<void> {
  const [alpha, beta] = [cluster.member('alpha').server, cluster.member('beta').server];
  await Promise.all([
    beta.query(`select pg_create_logical_replication_slot($1, 'pgoutput')`, [slot]),
    // PostgreSQL waits on the standby until the primary logs which transactions run.
    eventually(
      async () => {
        await alpha.query('select pg_log_standby_snapshot()');
        const created = 'select from pg_replication_slots where slot_name = $1 and confirmed_flush_lsn is not null';
        return (await beta.query(created, [slot])).length > 0;
      },
      { what: `${slot} on the standby`, timeoutMs },
    ),
  ]);
}
