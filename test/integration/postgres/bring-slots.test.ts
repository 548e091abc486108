import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { DiskState } from '../../../src/domain/disk.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { readLedgerFile } from '../../../src/postgres/files/ledger.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { oneInCi } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const tested = oneInCi('first', await completePostgres());

describe.each(tested)('slots before the first start, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let one: ManagedMember;
  let two: ManagedMember;

  const request = (...names: string[]) => ({
    primaryUrl: one.url,
    slots: names.map((name) => ({
      ...{ name, database: 'postgres', plugin: 'test_decoding' },
      ...{ made: true, incarnation: 0x1000n },
    })),
  });
  const slots = async (): Promise<readonly string[]> =>
    (await two.query<{ name: string }>('select slot_name as name from pg_replication_slots order by 1')).map(
      ({ name }) => name,
    );
  /** The slot begins after whatever there is by now. */
  const moveOn = async (name: string): Promise<void> => {
    for (let round = 0; round < 3; round += 1) {
      await one.query('checkpoint');
      await one.query(`select count(*) from pg_logical_slot_get_changes('${name}', null, null)`);
    }
  };

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    one = await managedMember(sandbox, postgres, 'one');
    await one.server.bootstrap(one.plan(), allowed, never);
    for (const name of ['idle', 'busy']) {
      await one.query(`select pg_create_logical_replication_slot('${name}', 'test_decoding')`);
    }
    await one.query('create table t (i int)');
    // The idle one begins in WAL from before any copy.
    for (let file = 0; file < 2; file += 1) await one.query('insert into t values (1); select pg_switch_wal()');
  });
  afterAll(() => sandbox.close());

  let members = 0;
  beforeEach(async () => {
    two = await managedMember(sandbox, postgres, `copy${(members += 1)}`);
    await two.server.clone(upstreamOf(one), one.url, never);
  });

  test('are there at once, with the WAL that is older than the copy', async () => {
    const { copied, skipped } = await two.server.bringSlots(request('idle', 'busy', 'nowhere'), never);
    expect(copied.map(({ name }) => name)).toEqual(['idle', 'busy']);
    expect(skipped).toEqual([{ name: 'nowhere', why: 'the primary has no such slot' }]);
    // What the agent's next run goes by, which has seen nothing of this.
    const { control } = (await two.server.inspect(never)) as Extract<DiskState, { kind: 'cluster' }>;
    const owner = { member: two.name, systemIdentifier: control.systemIdentifier };
    const ledger = await readLedgerFile(dataDirectory(two.dataDir), owner);
    expect(ledger.clusterSlots).toEqual(['busy', 'idle', 'nowhere']);
    expect(ledger.slots.get('idle')).toMatchObject({ made: true, decodable: true, incarnation: 0x1000n });
    await two.server.start(two.plan(one), null, never);
    expect(await slots()).toEqual(['busy', 'idle']);
    await two.server.promote(2, 1, null, never);
    const read = `select count(*)::int as rows from pg_logical_slot_get_changes('idle', null, null) where data like '%INSERT%'`;
    expect(await two.query(read)).toEqual([{ rows: 2 }]);
  });

  test('a slot that begins after the end of the copy is left out, or comes with all WAL up to there', async () => {
    await moveOn('busy');
    const { copied } = await two.server.bringSlots(request('busy'), never);
    expect(copied).toHaveLength(1);
    // Without its primary it has to get that far by itself.
    await one.server.stop('immediate', never);
    try {
      await two.server.start(two.plan(one), null, never);
      await two.server.promote(2, 1, null, never);
      expect(await two.query(`select * from pg_logical_slot_get_changes('busy', null, null)`)).toEqual([]);
    } finally {
      await one.server.start(one.plan(), 1, never);
    }
  });

  test('a slot for which there is too much of it is left out', async () => {
    for (let file = 0; file < 9; file += 1) await one.query('insert into t values (1); select pg_switch_wal()');
    await moveOn('busy');
    const { copied, skipped } = await two.server.bringSlots(request('busy'), never);
    expect(copied).toEqual([]);
    expect(skipped[0]?.why).toMatch(/lacks WAL that the slot needs/);
    await two.server.start(two.plan(one), null, never);
    expect(await slots()).toEqual([]);
  });

  test('a server that does not start with them starts without', async () => {
    await two.server.bringSlots(request('busy'), never);
    await writeFile(join(two.dataDir, 'pg_replslot', 'busy', 'state'), 'not a slot');
    await expect(two.server.start(two.plan(one), null, never)).rejects.toThrow(/replslot|slot/);
    await two.server.start(two.plan(one), null, never);
    expect(await slots()).toEqual([]);
  });

  test('nothing is put into data on which a server has run', async () => {
    await two.server.start(two.plan(one), null, never);
    await expect(two.server.bringSlots(request('busy'), never)).rejects.toThrow(/not a new clone/);
    await two.server.stop('fast', never);
    await expect(two.server.bringSlots(request('busy'), never)).rejects.toThrow(/not a new clone/);
    expect(await readdir(join(two.dataDir, 'pg_replslot'))).toEqual([]);
  });
});
