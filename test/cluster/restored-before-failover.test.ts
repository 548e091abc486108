import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { dataDirectory } from '../../src/postgres/files/data-directory.ts';
import { historyOf } from '../../src/postgres/wal/timeline-history.ts';
import { writeOwned } from '../sandbox/base-backup.ts';
import { timeoutMs, untilReady } from '../support/cluster-state.ts';
import { twoStandbys, useCluster } from '../support/cluster.ts';

describe('a primary that was recovered to before the last failover', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ major: 15, members: twoStandbys });

  test('has its slot copied to a new standby, which decodes it after a promotion', async () => {
    const serverOf = (name: string) => cluster().member(name).server;
    const [alpha, beta, gamma] = [serverOf('alpha'), serverOf('beta'), serverOf('gamma')];
    await alpha.query('create table orders(id serial primary key)');
    await gamma.untilReplayed(alpha);
    await gamma.stop();
    for (let file = 0; file < 8; file += 1)
      await alpha.query('insert into orders default values; select pg_switch_wal()');
    await beta.untilReplayed(alpha);
    await alpha.stop();
    await beta.promote();
    await beta.stop();
    // As `restore_command` would fetch it. Recovery then aims at timeline 2, and ends before its beginning.
    const history = join('pg_wal', '00000002.history');
    await writeOwned(join(gamma.dataDir, history), await readFile(join(beta.dataDir, history), 'utf8'));
    await gamma.start();
    await gamma.promote();
    const [first, second] = await historyOf(dataDirectory(gamma.dataDir), 3);
    expect(second!.lsn).toBeLessThan(first!.lsn);

    await beta.rejoin(gamma, 'backup');
    await gamma.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await gamma.query('insert into orders default values');
    await cluster().configure({
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } },
      failover_slots: { restart: 'allow' },
    });
    const agents = ['gamma', 'beta'].map((name) => cluster().member(name).agent);
    for (const agent of agents) await agent.start();
    await untilReady(cluster(), ['orders'], ['beta'], 'gamma');
    for (const agent of agents) await agent.kill();
    await gamma.kill();
    await beta.promote();
    const rows = `select from pg_logical_slot_peek_changes('orders', null, null) where data like 'table%'`;
    expect(await beta.query(rows)).toHaveLength(1);
  });
});
