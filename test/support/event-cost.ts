import type { TestContext } from 'vitest';
import type { Consumer } from '../demo/consumer.ts';
import { longestGapMs, type Writer } from '../demo/writer.ts';
import { timeoutMs } from './cluster-state.ts';
import { eventually } from './eventually.ts';

/** What an event has cost the consumer of a slot: a line in the table of `npm run test:events`. */
export interface EventCost {
  readonly event: string;
  /** A major of PostgreSQL, or from which one to which. */
  readonly postgres: string;
  /** How the slot got onto the server from which the consumer goes on. */
  readonly method: string;
  /** Rows whose COMMIT had returned, and which are in the data. */
  readonly acknowledged: number;
  /** How many of them never reached the consumer, and how many came again. */
  readonly missing: number;
  readonly repeated: number;
  /** The longest time from the event on in which nothing reached the consumer. */
  readonly silentMs: number;
}

declare module 'vitest' {
  interface TaskMeta {
    event?: EventCost;
  }
}

/**
 * Counts from now on. `end` waits for the rows that are acknowledged when it is called, and counts those that do not arrive in
 * time as missing. The writer may go on meanwhile. `lost` are rows that are not in the data any more.
 */
export function countEvent(writer: Writer, consumer: Consumer, patienceMs = timeoutMs) {
  const begunAtMs = performance.now();
  const { duplicated } = consumer;
  return {
    end: async (
      task: TestContext['task'],
      what: Pick<EventCost, 'event' | 'postgres' | 'method'>,
      lost: ReadonlySet<number> = new Set(),
    ): Promise<EventCost> => {
      const wanted = [...writer.acknowledged.keys()].filter((row) => !lost.has(row));
      const missing = (): number => wanted.filter((row) => consumer.arrivedAtMs(row) === null).length;
      await eventually(() => missing() === 0, { what: 'every row', timeoutMs: patienceMs }).catch(() => undefined);
      const arrivals = new Map([...consumer.rows].map((row) => [row, consumer.arrivedAtMs(row) ?? 0]));
      const cost: EventCost = {
        ...what,
        acknowledged: wanted.length,
        missing: missing(),
        repeated: consumer.duplicated - duplicated,
        silentMs: longestGapMs(arrivals, begunAtMs),
      };
      task.meta.event = cost;
      return cost;
    },
  };
}
