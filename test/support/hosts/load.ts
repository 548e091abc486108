import pg from 'pg';
import { expect } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import { eventually } from '../eventually.ts';
import { Witness } from '../verdict/witness.ts';
import { overlapping } from '../verdict/write-checks.ts';
import { patiently, type Host } from './hosts.ts';
import type { Site } from './site.ts';

/** A writer on the table `orders` and a consumer of the slot `orders`, which both follow the primary. */
export interface Load {
  /** Waits for a new row. Then the primary and the consumer must have every acknowledged row, and two servers were never writable at once. */
  verify(): Promise<void>;
}

/** The slot must exist. The load ends with the site. */
export function startLoad({ sandbox, members }: Site): Load {
  const onPrimary = async (column: string): Promise<{ readonly url: string; readonly value: unknown } | null> => {
    for (const url of members.map(urlOf)) {
      const [row] = await query(url, `select ${column} as value where not pg_is_in_recovery()`).catch(() => []);
      if (row !== undefined) return { url, value: row.value };
    }
    return null;
  };
  const findPrimary = async (): Promise<string | null> => (await onPrimary('1'))?.url ?? null;
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 10 });
  const consumer = new Consumer({ findPrimary, slot: 'orders', publication: 'orders', remembers: true });
  const servers = members.map((host) => ({ name: host.name, connUrl: () => urlOf(host) }));
  const witness = new Witness(servers, 'passive', () => undefined);
  writer.start();
  consumer.start();
  sandbox.atClose(async () => {
    witness.stop();
    await Promise.all([writer.stop(), consumer.stop()]);
  });
  return {
    verify: async () => {
      const { size } = writer.acknowledged;
      // The first of them may have been on its way before.
      await eventually(() => writer.acknowledged.size > size + 1, { what: 'new rows', ...patiently });
      const acknowledged = [...writer.acknowledged.keys()];
      const { value } = await eventually(() => onPrimary('array(select id from orders)'), {
        what: 'a primary',
        ...patiently,
      });
      const kept = new Set(value as readonly number[]);
      expect(
        acknowledged.filter((id) => !kept.has(id)),
        'acknowledged rows that the primary lacks',
      ).toEqual([]);
      const missed = (): readonly number[] => acknowledged.filter((id) => consumer.arrivedAtMs(id) === null);
      await expect.poll(missed, { timeout: patiently.timeoutMs, message: 'rows that the consumer lacks' }).toEqual([]);
      expect(witness.runs(0)).not.toEqual([]);
      expect(overlapping(witness.runs(0)), 'servers that were writable at once').toEqual([]);
    },
  };
}

function urlOf({ socketFolder }: Host): string {
  return `postgresql://root@localhost/shop?host=${socketFolder}`;
}

async function query(url: string, text: string): Promise<readonly { readonly value: unknown }[]> {
  const client = new pg.Client({ connectionString: url, connectionTimeoutMillis: 10_000 });
  client.on('error', () => undefined);
  try {
    await client.connect();
    return (await client.query<{ value: unknown }>(text)).rows;
  } finally {
    await client.end().catch(() => undefined);
  }
}
