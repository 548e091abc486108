import pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { formatLsn, type Lsn, parseLsn } from '../../src/domain/lsn.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { timeoutMs, untilReady, untilSlots } from '../support/cluster-state.ts';
import { slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { newestManagedMajor } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const major = await newestManagedMajor();
const mebibyte = 1024n * 1024n;

async function endOf(server: PostgresServer): Promise<Lsn> {
  const [row] = await server.query<{ lsn: string }>('select pg_current_wal_insert_lsn() as lsn');
  return parseLsn(row!.lsn)!;
}

/** Connects a consumer that has stored this position, and never confirms anything. */
async function resume(server: PostgresServer, slot: string, start: Lsn): Promise<void> {
  const client = new pg.Client({ connectionString: `${server.connUrl()}?replication=database` });
  client.on('error', () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  void client.query(`START_REPLICATION SLOT ${slot} LOGICAL ${formatLsn(start)}`).catch(() => undefined);
}

describe('two sites', { timeout: 4 * timeoutMs }, () => {
  const names = ['ahead', 'covered', 'late'];
  const slots = Object.fromEntries(
    names.map((name) => [name, { type: 'logical', database: 'postgres', plugin: 'test_decoding' }]),
  );
  const east = useCluster({
    ha: 'manage',
    major,
    members: [{ name: 'alpha', upstream: null }],
    dynamicConfig: { slots: { ...slots, west: { type: 'physical' } } },
  });
  const west = useCluster(async () => {
    await east().startAgents();
    const { server } = east().member(await untilWhole(east()));
    await untilSlots(server, { has: [...names, 'west'] });
    const follows = { host: '127.0.0.1', port: server.port, primary_slot_name: 'west', follow_slots: true };
    return {
      ha: 'manage',
      major,
      members: [{ name: 'gamma', upstream: null }],
      dynamicConfig: { standby_cluster: follows, slots: { ...slots, east: { type: 'physical' } } },
    };
  });
  const untilTrue = (what: string, server: PostgresServer, query: string): Promise<unknown> =>
    eventually(async () => (await server.query<{ ok: boolean }>(query))[0]?.ok, { what, timeoutMs });

  test('after a planned change, the slot of the promoted site holds neither dead rows nor WAL', async () => {
    const [alpha, gamma] = [east().member('alpha'), west().member('gamma')];
    await west().startAgents();
    await eventually(
      async () => {
        await alpha.server.query(
          `select pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) from pg_replication_slots where slot_type = 'logical'`,
        );
        const copies = (await west().read()).members.get('gamma')?.value?.slots;
        return names.every((name) => copies?.get(name)?.verdict.kind === 'ready');
      },
      { what: 'the copies at the second site', timeoutMs },
    );
    const follows = [
      '--host',
      '127.0.0.1',
      '--port',
      `${gamma.server.port}`,
      '--primary-slot-name',
      'east',
      '--follow-slots',
    ];
    await slotkeeper(alpha, 'demote-cluster', '--force', ...follows);
    await slotkeeper(gamma, 'promote-cluster', '--force');

    await gamma.server.query('create table orders (id int)');
    const moved = `select xmin is null and catalog_xmin is null and restart_lsn >= '${formatLsn(await endOf(gamma.server))}' as ok`;
    await untilTrue('the slot to let go', alpha.server, `${moved} from pg_replication_slots where slot_name = 'west'`);
    const entry = (await west().read()).slotHistory?.value?.[0];
    expect(entry?.gaps).toEqual([]);
    expect(entry?.unverified).toBeUndefined();
  });

  test('promote-cluster --beyond skips that far, and every consumer that is further ahead gets a gap', async () => {
    const [alpha, gamma] = [east().member('alpha'), west().member('gamma')];
    await untilReady(east(), names, ['alpha'], 'alpha');
    // Without a silence the estimate stays small, and so does the WAL that this test writes.
    const beyond = (await endOf(gamma.server)) + 160n * mebibyte;
    await slotkeeper(alpha, 'promote-cluster', '--force', '--beyond', formatLsn(beyond));
    await Promise.all([gamma.agent.kill(), gamma.server.kill()]);
    const opened = await endOf(alpha.server);
    expect(opened).toBeGreaterThanOrEqual(beyond);

    await alpha.server.query('insert into orders values (1)');
    const late = await endOf(alpha.server);
    await alpha.server.query('insert into orders values (2)');
    const ahead = late + mebibyte;
    for (const [slot, start] of Object.entries({ covered: beyond, late, ahead }))
      await resume(alpha.server, slot, start);

    const entries = await eventually(
      async () => {
        const found = (await east().read()).slotHistory?.value?.filter(({ timeline }) => timeline === 3) ?? [];
        return found.flatMap(({ gaps }) => gaps).length >= 2 && found[0]?.undone?.length === names.length && found;
      },
      { what: 'the records of the consumers', timeoutMs },
    );
    expect(entries[0]?.resumed?.toSorted()).toEqual(names.toSorted());
    const gaps = entries.flatMap((entry) => entry.gaps).toSorted((a, b) => a.slot.localeCompare(b.slot));
    expect(gaps).toMatchObject([
      { slot: 'ahead', to: ahead },
      { slot: 'late', to: late },
    ]);
    for (const { from } of gaps) expect(from).toBeLessThanOrEqual(opened);
    await untilTrue(
      'the WAL to pass the consumer',
      alpha.server,
      `select pg_current_wal_lsn() >= '${formatLsn(ahead)}' as ok`,
    );
  });
});
