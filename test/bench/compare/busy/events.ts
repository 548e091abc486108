// A failover and a switchover of a busy primary.

import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import type { Consumer } from '../../../demo/consumer.ts';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { run } from '../../../sandbox/run.ts';
import { signalProcess } from '../../../sandbox/system.ts';
import { eventually } from '../../../support/eventually.ts';
import { round } from '../../../support/figures/statistics.ts';
import type { Write } from '../../../support/network/writer.ts';
import type { Keeper } from '../../scale-pair.ts';
import type { Comparison } from '../options.ts';
import type { Measured } from '../results.ts';
import { pace } from '../workload.ts';
import { type BusyCluster, startBusyCluster } from './cluster.ts';
import type { Load } from './rows.ts';

export type BusyEvent = 'failover' | 'switchover';

/** Each figure of the consumers is that of the worst one. */
export async function measureBusyEvent(
  sandbox: Sandbox,
  keeper: Keeper,
  load: Load,
  event: BusyEvent,
  comparison: Comparison,
): Promise<Measured> {
  const cluster = await startBusyCluster(sandbox, { keeper, load, pace }, comparison);
  const { pair, writer, consumers } = cluster;
  const timeoutMs = comparison.longTimeoutSeconds * 1_000;
  // The copies fall as far behind as they will. The random part reaches any point of the contender's cycle.
  await delay(comparison.busySeconds * 1_000 + 2_000 * Math.random());
  const repeatedBefore = consumers.map(({ duplicated }) => duplicated);
  const untilWritten = (): Promise<Write> =>
    eventually(() => writer.writes.find(({ server }) => server === 'n2'), { what: 'the new primary', timeoutMs });
  const [first] = await Promise.all([untilWritten(), event === 'failover' ? failOver(cluster) : switchOver(cluster)]);
  // Rows arrive in order, so a later one proves that the missing ones will never arrive.
  const newest = writer.writes.at(-1)!;
  const hasResumed = ({ rows }: Consumer): boolean => [...rows].some((id) => id >= newest.id);
  await eventually(() => consumers.every(hasResumed), { what: 'all consumers', timeoutMs, intervalMs: 250 });

  const last = writer.writes.findLast(({ server }) => server === 'n1')!;
  const kept = await pair.standby.query<{ id: number }>('SELECT id FROM numbers WHERE id <= $1', [newest.id]);
  const worst = (of: (consumer: Consumer, index: number) => number): number => Math.max(0, ...consumers.map(of));
  const secondsUntil = (atMs: number): number => round((atMs - first.answeredAtMs) / 1_000, 3);
  const firstNewRowAtMs = (consumer: Consumer): number =>
    consumer.arrivedAtMs([...consumer.rows].find((id) => id >= first.id)!)!;
  const missedBy = ({ rows }: Consumer): number => kept.filter(({ id }) => !rows.has(id)).length;
  return {
    figures: {
      withoutWrites: [round((first.answeredAtMs - last.answeredAtMs) / 1_000, 3)],
      repeated: [worst(({ duplicated }, index) => duplicated - repeatedBefore[index]!)],
      missing: [worst(missedBy)],
      slotWait: [worst(({ streaming }) => secondsUntil(streaming?.atMs ?? performance.now()))],
      resumed: [worst((consumer) => secondsUntil(firstNewRowAtMs(consumer)))],
    },
  };
}

/** Kills the primary and its agent. */
async function failOver(cluster: BusyCluster): Promise<void> {
  const { primary, managed } = cluster.pair;
  if (managed !== null) signalProcess(managed.leaderPid, 'SIGSTOP');
  await primary.kill();
  if (managed !== null) signalProcess(managed.leaderPid, 'SIGKILL');
  if (!promotesItself(cluster.keeper)) await promote(cluster);
}

/** Where nothing manages the servers, the primary is stopped and the standby promoted. That works with every build. */
async function switchOver(cluster: BusyCluster): Promise<void> {
  const { primary, standby, managed } = cluster.pair;
  if (managed === null || !promotesItself(cluster.keeper)) {
    // As the managers do, so that the shutdown has little to write.
    await primary.query('CHECKPOINT');
    await primary.stop('fast');
    await promote(cluster);
    return;
  }
  const body = JSON.stringify({ leader: primary.name, candidate: standby.name });
  const answer = await fetch(`${managed.members[0].agent.restUrl}/switchover`, { method: 'POST', body });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`the switchover was answered with ${answer.status}: ${text}`);
}

function promotesItself(keeper: Keeper): boolean {
  return keeper.kind === 'patroni' || (keeper.kind === 'slotkeeper' && keeper.ha !== 'observe');
}

async function promote({ keeper, pair }: BusyCluster): Promise<void> {
  if (keeper.kind === 'slotkeeper' && pair.managed !== null)
    await run(process.execPath, [keeper.program, 'promote', pair.managed.members[1].agent.configFile]);
  else await pair.standby.promote();
}
