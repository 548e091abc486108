import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Consumer } from '../../demo/consumer.ts';
import { longestGapMs, type Writer } from '../../demo/writer.ts';
import type { ClusterUnderTest } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { rowsOn } from '../orders.ts';
import { failuresOf, judge } from '../verdict/verdict.ts';

/** What came of one stage of a change that people make to a cluster under load. */
export interface Stage {
  readonly title: string;
  /** Rows whose COMMIT returned in this stage. */
  readonly acknowledged: number;
  /** The failed checks of the verdict on the rows of all stages so far. */
  readonly failures: readonly string[];
  /** How often each server was started again. */
  readonly restarts: Readonly<Record<string, number>>;
  /** The longest time without an acknowledged row, in milliseconds. */
  readonly longestGapMs: number;
}

export interface Traffic {
  readonly writer: Writer;
  readonly consumer: Consumer;
  /** The consumer's slot was made after this row. */
  readonly lastBeforeSlot: number;
}

/** A consumer that is behind has this long to get what it lacks. */
const catchUpMs = 60_000;

/** Counts over the stages of a change what it cost: rows, restarts, and time without a write. */
export class StageBook {
  readonly #cluster: ClusterUnderTest;
  readonly #traffic: Traffic;
  readonly #starts = new Map<string, Set<string>>();

  constructor(cluster: ClusterUnderTest, traffic: Traffic) {
    this.#cluster = cluster;
    this.#traffic = traffic;
    // Often enough to see each run of a server: none is over in so short a time.
    const timer = setInterval(() => this.#noteStarts(), 20);
    cluster.sandbox.atClose(() => {
      clearInterval(timer);
      return Promise.resolve();
    });
    this.#noteStarts();
  }

  /** Runs the stage, and counts until the consumer has everything that was acknowledged in it, or does not get it. */
  async stage(title: string, work: () => Promise<void>): Promise<Stage> {
    const { writer, consumer } = this.#traffic;
    const fromMs = performance.now();
    const startsBefore = this.#countStarts();
    await work();
    const acknowledged = [...writer.acknowledged.keys()].map((id) => ({ id }));
    const kept = await rowsOn(this.#cluster);
    const failures = (): readonly string[] => {
      const consumers = [{ slot: consumer.slot, received: consumer.rows, firstRow: this.#traffic.lastBeforeSlot + 1 }];
      return failuresOf(judge({ tables: [{ acknowledged, kept, consumers }] }));
    };
    await eventually(() => failures().length === 0, {
      what: 'every acknowledged row to arrive',
      timeoutMs: catchUpMs,
      intervalMs: 200,
    }).catch(() => undefined);
    const startsAfter = this.#countStarts();
    const names = [...this.#cluster.members.keys()];
    const stage: Stage = {
      title,
      acknowledged: [...writer.acknowledged.values()].filter((atMs) => atMs >= fromMs).length,
      failures: failures(),
      restarts: Object.fromEntries(names.map((name) => [name, (startsAfter[name] ?? 0) - (startsBefore[name] ?? 0)])),
      longestGapMs: longestGapMs(writer.acknowledged, fromMs),
    };
    console.info(stageLine(stage));
    return stage;
  }

  #countStarts(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#starts].map(([name, starts]) => [name, starts.size]));
  }

  #noteStarts(): void {
    for (const { name, server } of this.#cluster.members.values()) {
      const start = postmasterStart(server.dataDir);
      if (start === null) continue;
      const known = this.#starts.get(name) ?? new Set();
      this.#starts.set(name, known.add(start));
    }
  }
}

/** The process id of the postmaster and when it was started; null = none runs. */
function postmasterStart(dataDir: string): string | null {
  try {
    const [pid, , startedAt] = readFileSync(join(dataDir, 'postmaster.pid'), 'utf8').split('\n');
    return pid === undefined || startedAt === undefined ? null : `${pid} ${startedAt}`;
  } catch {
    return null;
  }
}

/** One line for people. */
function stageLine({ title, acknowledged, failures, restarts, longestGapMs: gapMs }: Stage): string {
  const restarted = Object.entries(restarts).map(([name, count]) => `${name} ${count}`);
  return [
    `${title}: ${acknowledged} rows acknowledged`,
    ...(failures.length === 0 ? ['none lost or missing at the consumer'] : failures),
    `restarts: ${restarted.join(', ')}`,
    `longest time without a write ${(gapMs / 1_000).toFixed(1)} s`,
  ].join('; ');
}
