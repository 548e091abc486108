import type { Method } from '../../../src/domain/slot.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { timeoutMs } from '../cluster-state.ts';
import { slotkeeper } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { type TestSlot, createSlots, database, flushedEnd, plainSlots } from './consumers.ts';
import { type Pair, failOver, observedPair, untilTemplate } from './pair.ts';
import type { Trial } from './trial.ts';

/** More than the rest of the route writes. */
const keptSegments = 8;

/** The standby has copies of earlier slots with the same names: one was invalidated, and a consumer has replaced the other. */
export async function recreated(trial: Trial, method: Method): Promise<void> {
  const pair = await observedPair(trial, method, method === 'template' ? { template_databases: ['postgres'] } : {});
  const { cluster, primary, standby } = pair;
  const { agent } = cluster.member('beta');
  const slots = plainSlots.filter(({ moves }) => moves);
  const [invalidated, replaced] = [slots[0]!, slots[1]!];
  await agent.start();
  if (method === 'template') await untilTemplate(standby);
  await createSlots(primary, slots);
  await trial.workUntilReady(cluster, 'beta', primary, slots);
  await trial.workload.finishPrepared(primary);

  await invalidate(pair, replaced);
  await eventually(async () => (await cluster.read()).status?.value?.extras?.lost.has(invalidated.name), {
    what: `${invalidated.name} to be lost`,
    timeoutMs,
  });
  await slotkeeper(cluster.member('alpha'), 'recreate-slot', invalidated.name, '--force');

  // The standby's agent does not see the slot go.
  await agent.kill();
  await whenFree(primary, 'select pg_drop_replication_slot($1)', [replaced.name]);
  await createSlots(primary, [replaced]);
  // While a consumer waits for its new snapshot, an old copy gets a single advance, which releases no WAL.
  const reading = method === 'native' ? slots : [replaced];
  await trial.work(primary, reading, 1);
  await agent.start();
  await trial.workUntilReady(cluster, 'beta', primary, reading);
  await failOver(pair, slots, method);
}

/** Lets every other logical slot of the primary exceed max_slot_wal_keep_size. The limit stays, on the standby too. */
async function invalidate({ primary, standby }: Pair, spared: TestSlot): Promise<void> {
  for (const server of [primary, standby])
    await server.alterSystem({ max_slot_wal_keep_size: `${16 * keptSegments}MB` });
  for (let segment = 0; segment < keptSegments + 2; segment += 1) {
    await primary.query('select pg_switch_wal()');
    await standby.untilReplayed(primary);
    // The restart position of a slot follows the records of running transactions, which a checkpoint writes.
    await primary.query('checkpoint');
    await whenFree(primary, 'select pg_replication_slot_advance($1, $2)', [spared.name, await flushedEnd(primary)]);
  }
}

/** The agent holds a slot for a moment when it marks it for native synchronisation. */
async function whenFree(server: PostgresServer, sql: string, values: readonly string[]): Promise<void> {
  await eventually(() => server.query(sql, values, database), { what: sql });
}
