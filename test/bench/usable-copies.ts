// One rule, in SQL, for whether a slot is protected, whoever made the copy.

import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
import { eventually } from '../support/eventually.ts';
import type { Pair } from './scale-pair.ts';

const sampleEveryMs = 20;

export async function positionsOf(client: pg.Client, names: readonly string[]): Promise<ReadonlyMap<string, bigint>> {
  const { rows } = await client.query<{ name: string; position: string }>(
    `SELECT slot_name AS name, confirmed_flush_lsn - '0/0' AS position FROM pg_replication_slots
     WHERE slot_name = ANY ($1) AND NOT temporary AND wal_status <> 'lost' AND confirmed_flush_lsn IS NOT NULL`,
    [names],
  );
  return new Map(rows.map(({ name, position }) => [name, BigInt(position)]));
}

/**
 * Waits until the standby has a persistent and valid copy of each slot, and none is ahead of its original. Resolves to false after
 * `timeoutMs`.
 */
export function untilCopied(
  { primary, standby }: Pick<Pair, 'primary' | 'standby'>,
  names: readonly string[],
  timeoutMs: number,
  intervalMs: number = sampleEveryMs,
): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  return primary.withClient(async (onPrimary) => {
    const watch = async (onStandby: pg.Client): Promise<boolean> => {
      while (performance.now() < deadlineMs) {
        const copies = await positionsOf(onStandby, names);
        if (copies.size === names.length) {
          const originals = await positionsOf(onPrimary, names);
          if ([...copies].every(([name, position]) => position <= (originals.get(name) ?? -1n))) return true;
        }
        await delay(intervalMs);
      }
      return false;
    };
    while (performance.now() < deadlineMs) {
      // The standby may restart for a copy.
      if (await standby.withClient(watch).catch(() => false)) return true;
      await delay(intervalMs);
    }
    // A server that is down is a failure, not a slow copy.
    await onPrimary.query('SELECT');
    return false;
  });
}

/** The milliseconds from a new slot's existence on the primary until its copy is usable; null after `timeoutMs`. */
export async function measureNewSlot(
  pair: Pair,
  name: string,
  database: string,
  timeoutMs: number,
): Promise<number | null> {
  await pair.addSlot(name, database);
  await pair.primary.withClient((client) =>
    eventually(async () => (await positionsOf(client, [name])).has(name), {
      what: `the slot ${name} on the primary`,
      timeoutMs,
      intervalMs: sampleEveryMs,
    }),
  );
  const existsAtMs = performance.now();
  return (await untilCopied(pair, [name], timeoutMs)) ? performance.now() - existsAtMs : null;
}
