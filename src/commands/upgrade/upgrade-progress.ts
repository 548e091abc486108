import { setTimeout as delay } from 'node:timers/promises';
import { encodeUpgradeProgress } from '../../consul/codec/progress-fields.ts';
import {
  type Measurements,
  measuringPauseMs,
  type Progress,
  progressFrom,
  withMeasurement,
} from '../../domain/progress.ts';
import { dataBytes } from '../../manage/postgres/files/data-size.ts';
import type { ClusterReading } from '../cluster.ts';
import { progressDisplay } from '../terminal/progress-display.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { HeldLead } from './held-lead.ts';

export interface UpgradeWatch {
  readonly member: string;
  /** The old and the new data directory. */
  readonly from: string;
  readonly to: string;
  readonly lead: Pick<HeldLead, 'session'>;
  readonly reading: Pick<ClusterReading, 'consul' | 'names'>;
  readonly terminal: Terminal;
}

const publishEveryMs = 5_000;

/**
 * Runs pg_upgrade, and shows the size of the new data against that of the old: here, and through Consul in `list` and on the
 * page. Nobody can write meanwhile, so the upgrade never waits for a measurement or for Consul.
 */
export async function withUpgradeProgress<T>(watch: UpgradeWatch, run: () => Promise<T>): Promise<T> {
  const ended = new AbortController();
  // It ends by the abort. No other failure to report may stop the upgrade either.
  report(watch, ended.signal).catch(() => undefined);
  try {
    return await run();
  } finally {
    ended.abort();
  }
}

async function report(watch: UpgradeWatch, signal: AbortSignal): Promise<never> {
  const show = progressDisplay(watch.terminal);
  const startedAtMs = performance.now();
  const [totalBytes, initialBytes] = [await dataBytes(watch.from), await dataBytes(watch.to)];
  let measurements: Measurements = [];
  let publishedAtMs = -Infinity;
  for (let tookMs = 0; ;) {
    await delay(measuringPauseMs(tookMs), undefined, { signal });
    const atMs = performance.now();
    const doneBytes = await dataBytes(watch.to);
    signal.throwIfAborted();
    tookMs = performance.now() - atMs;
    // pg_upgrade first restores the schema, which says nothing about the rate of the copy.
    const isCopying = doneBytes - initialBytes > totalBytes / 100;
    measurements = withMeasurement(isCopying ? measurements : [], { doneBytes, totalBytes }, atMs);
    const progress = progressFrom('upgrade', null, measurements);
    show({ ...progress, member: watch.member }, atMs - startedAtMs);
    if (atMs - publishedAtMs < publishEveryMs) continue;
    publishedAtMs = atMs;
    publish(watch, progress, signal).catch(() => undefined);
  }
}

/** The key is locked by the command's session, so Consul deletes it when the command releases the leader key. */
async function publish({ reading, lead }: UpgradeWatch, progress: Progress, signal: AbortSignal): Promise<void> {
  const value = encodeUpgradeProgress({ ...progress, atWallMs: Date.now() });
  const key = reading.names.upgradeProgress;
  await reading.consul.transact(
    [
      // A command that was killed may still hold the key.
      { verb: 'delete', key },
      { verb: 'lock', key, value, session: lead.session() },
    ],
    signal,
  );
}
