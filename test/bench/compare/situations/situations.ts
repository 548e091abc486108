// The situations that slotkeeper exists for. development/benchmarks.md describes each one.

import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { signalProcess } from '../../../sandbox/system.ts';
import { round } from '../../../support/figures/statistics.ts';
import type { Measured } from '../results.ts';
import { slot } from './site.ts';
import { firstRowAhead, isUsableOn, secondsSince, type Failover, type Stage } from './stage.ts';

export interface Situation {
  readonly isSynchronous: boolean;
  /** If so, the situation begins with a usable copy on the standby. Otherwise it begins without a slot. */
  readonly isDeclared: boolean;
  readonly play: (stage: Stage) => Promise<Measured>;
}

/** By the names for `--rows`. */
export const situations: Readonly<Record<string, Situation>> = {
  'consumer-ahead': { isSynchronous: false, isDeclared: true, play: consumerAhead },
  'consumer-ahead-sync': { isSynchronous: true, isDeclared: true, play: consumerAhead },
  'standby-down': { isSynchronous: false, isDeclared: true, play: standbyDown },
  'standby-rebuilt': { isSynchronous: false, isDeclared: true, play: standbyRebuilt },
  'default-slot': { isSynchronous: false, isDeclared: false, play: defaultSlot },
  invalidated: { isSynchronous: false, isDeclared: true, play: invalidated },
};

const ahead = { transactions: 20, rowsEach: 25, seconds: 5 };
/** slotkeeper's manual allows its check 10 s to reach Consul's catalog. */
const alertAfterRepairSeconds = 15;

function measuredIn({ missing, phantom, report }: Failover, more: Measured['figures'] = {}): Measured {
  return {
    figures: {
      missing: [missing],
      phantom: [phantom],
      survived: [Number(missing === 0)],
      reported: missing === 0 ? [] : [Number(report !== null)],
      ...more,
    },
    ...(report === null ? {} : { findings: [report] }),
  };
}

async function consumerAhead(stage: Stage): Promise<Measured> {
  const { primary } = stage.site;
  await stage.settle();
  // A stopped WAL sender is a stalled network: the connection stays open, and nothing arrives.
  const [sender] = await primary.query<{ pid: number }>(
    "SELECT active_pid AS pid FROM pg_replication_slots WHERE slot_type = 'physical' AND active",
  );
  if (sender === undefined) throw new Error('the standby does not stream through a slot');
  signalProcess(sender.pid, 'SIGSTOP');
  for (let index = 0; index < ahead.transactions; index += 1) {
    const first = firstRowAhead + index * ahead.rowsEach;
    // A synchronous commit never returns, but it is decoded as soon as it is flushed.
    primary
      .query(`INSERT INTO ${slot} SELECT generate_series(${first}, ${first + ahead.rowsEach - 1})`)
      .catch(() => undefined);
  }
  const committed = `SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'sandbox'
    UNION ALL SELECT FROM ${slot} WHERE id >= ${firstRowAhead} AND id % ${ahead.rowsEach} = 0`;
  await stage.until('the commits', async () => (await primary.query(committed)).length >= ahead.transactions);
  const received = (): number => [...stage.consumer.rows].filter((id) => id >= firstRowAhead).length;
  await stage.within(ahead.seconds, () => received() === ahead.transactions * ahead.rowsEach);
  return measuredIn(await stage.failOver());
}

async function standbyDown(stage: Stage): Promise<Measured> {
  const { site, consumer, limits } = stage;
  const downAtMs = performance.now();
  await site.kill(site.standby);
  await delay(limits.seconds * 1_000);
  const backAtMs = performance.now();
  await site.startStandby();
  await stage.untilStreaming();
  await stage.untilConsumed();
  const arrivals = [...consumer.rows].map((id) => consumer.arrivedAtMs(id)!).filter((atMs) => atMs > downAtMs);
  const gapsMs = arrivals.map((atMs, index) => atMs - (arrivals[index - 1] ?? downAtMs));
  const hasResumed = arrivals.some((atMs) => atMs > (downAtMs + backAtMs) / 2 && atMs < backAtMs);
  return { figures: { stall: [round(Math.max(...gapsMs) / 1_000, 3)], resumed: [Number(hasResumed)] } };
}

async function standbyRebuilt(stage: Stage): Promise<Measured> {
  await stage.disconnect();
  await stage.untilWritten(20);
  await stage.site.rebuildStandby();
  await stage.untilStreaming();
  const copy = [await stage.timeToCopy()];
  await stage.settle();
  return measuredIn(await stage.failOver(), { copy });
}

async function defaultSlot(stage: Stage): Promise<Measured> {
  await stage.site.primary.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [slot]);
  await stage.start();
  const copy = [await stage.timeToCopy()];
  await stage.settle();
  return measuredIn(await stage.failOver(), { copy });
}

async function invalidated(stage: Stage): Promise<Measured> {
  const { standby, monitor } = stage.site;
  const { timeoutSeconds } = stage.limits;
  await stage.disconnect();
  await invalidateCopy(stage);
  const fromMs = performance.now();
  const isInCatalog = !(await isUsableOn(standby).catch(() => false));
  stage.connect();
  let endMs = Infinity;
  const repair = stage.timeToCopy().finally(() => (endMs = performance.now() + alertAfterRepairSeconds * 1_000));
  const watch = async (): Promise<{ readonly text: string; readonly seconds: number } | 'none' | null> => {
    if (monitor === null || performance.now() > endMs) return 'none';
    const text = await monitor.slotAlert();
    return text === null ? null : { text, seconds: secondsSince(fromMs) };
  };
  const [copy, alert] = await Promise.all([repair, stage.within(timeoutSeconds, watch)]);
  const seen = alert === 'none' ? null : alert;
  const alerts = { alerted: [Number(seen !== null)], alert: seen === null ? [] : [seen.seconds] };
  return {
    figures: { inCatalog: [Number(isInCatalog)], copy: [copy], ...(monitor === null ? {} : alerts) },
    ...(seen === null ? {} : { findings: [seen.text] }),
  };
}

/** Has the standby remove WAL that its copy needs. The limit applies only for a moment, so that nobody can warn beforehand. */
async function invalidateCopy(stage: Stage): Promise<void> {
  const { primary, standby } = stage.site;
  await stage.until('the invalidation of the copy', async () => {
    await primary.query('SELECT pg_switch_wal()');
    await stage.untilWritten(1);
    await primary.query('CHECKPOINT');
    await standby.untilReplayed(primary);
    await standby.alterSystem({ max_slot_wal_keep_size: 0, wal_keep_size: 0 });
    await standby.query('CHECKPOINT');
    await standby.alterSystem({ max_slot_wal_keep_size: null, wal_keep_size: null });
    // The log still shows it if the copy has already been replaced.
    return (await readFile(standby.logFile, 'utf8')).includes(`invalidating obsolete replication slot "${slot}"`);
  });
}
