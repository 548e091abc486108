import { describe, expect, test } from 'vitest';
import { memberSlots } from '../../support/cluster.ts';
import { slotsOn, startedAt, untilLeads, untilReady, untilSlots, untilVerdict } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { logicalSlot, rowsAfterFailover, two, useInstallation } from './installation.ts';

const rounds = 20;

describe('databases that are dropped, copied and renamed', () => {
  const cluster = useInstallation({ members: two, major: 17, settings: { max_replication_slots: 60 } });
  const serverOf = (name: string) => cluster().member(name).server;

  test('a standby survives each DROP DATABASE, whoever drops the copies of its slots', async () => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    // Nobody ever reads from these slots, which are older than the first template of their database.
    await cluster().configure({ slots: memberSlots(cluster()), failover_slots: { move_idle_slots: true } });
    const before = await startedAt(serverOf('beta'));
    for (let round = 1; round <= rounds; round += 1) {
      const database = `d${round}`;
      const slots = ['a', 'b', 'c'].map((name) => `${name}${round}`);
      await serverOf('alpha').query(`create database ${database}`);
      for (const slot of slots) {
        await serverOf('alpha').query(
          `select pg_create_logical_replication_slot($1, 'test_decoding')`,
          [slot],
          database,
        );
      }
      await untilSlots(serverOf('beta'), { has: slots });
      await serverOf('alpha').query(`drop database ${database}`);
      await serverOf('beta').untilReplayed(serverOf('alpha'));
    }
    await untilSlots(serverOf('beta'), { lacks: [`a${rounds}`] });
    expect(await startedAt(serverOf('beta'))).toBe(before);
  });

  test('CREATE DATABASE … TEMPLATE and RENAME are not refused because of our connections', async () => {
    await serverOf('alpha').query('create database crm');
    await serverOf('alpha').query('create table orders (id int)', [], 'crm');
    const keep = { ...logicalSlot, database: 'crm' };
    await cluster().configure({ slots: { ...memberSlots(cluster()), keep } });
    await untilReady(cluster(), ['keep'], ['beta'], 'alpha');
    await serverOf('alpha').query('create database copy template crm');
    await serverOf('beta').untilReplayed(serverOf('alpha'));
    await serverOf('beta').query('select pg_wal_replay_pause()');
    await serverOf('alpha').query('alter database crm rename to "CRM new"');
    // Until the standby replays this, the two servers have different names for the slot's database.
    await untilVerdict(cluster(), 'beta', 'keep', 'not_ready', /CRM new/);
    await serverOf('beta').query('select pg_wal_replay_resume()');
    await untilReady(cluster(), ['keep'], ['beta'], 'alpha');
  });

  test('a slot whose declaration names the old database stays followed, and gives every row after a failover', async () => {
    await eventually(async () => (await slotsOn(serverOf('beta'))).has('keep'), { what: 'the copy to be there' });
    await serverOf('alpha').query('insert into orders select generate_series(1, 10)', [], 'CRM%20new');
    expect(await rowsAfterFailover(cluster(), 'keep', 'CRM%20new')).toBe(10);
  });
});
