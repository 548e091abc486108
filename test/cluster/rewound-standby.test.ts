import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { dataDirectory, namesIn, walFilesIn } from '../../src/postgres/files/data-directory.ts';
import { writeOwned } from '../sandbox/base-backup.ts';
import { rewindTo } from '../sandbox/rewind.ts';
import { timeoutMs, untilReady } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

describe.each([
  ['without', false],
  ['with', true],
])(
  "a standby that was rewound from its archive, %s the undone timeline's history file",
  { timeout: 4 * timeoutMs },
  (_title, hasHistory) => {
    const cluster = useCluster({ major: 15, members: oneStandby });

    test("gets a copy that decodes the primary's changes across a catalog rewrite", async () => {
      const [alpha, beta] = [cluster().member('alpha').server, cluster().member('beta').server];
      const archive = await cluster().sandbox.makeFolder('archive', 'server');
      const { wal } = dataDirectory(beta.dataDir);
      // pg_rewind reads back to the last common checkpoint, which must be in a file that beta archives.
      await alpha.query('select pg_switch_wal()');
      await alpha.query('checkpoint');
      await alpha.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
      await beta.alterSystem({ archive_mode: 'on', archive_command: `cp %p ${archive}/%f`, wal_keep_size: 0 });
      await beta.stop();
      await beta.start();
      await beta.untilReplayed(alpha);
      await beta.promote();
      await beta.query('create table stray as select generate_series(1, 100000)');
      for (let file = 0; file < 5; file += 1) await beta.query('insert into stray values (0); select pg_switch_wal()');
      await eventually(async () => !(await namesIn(join(wal, 'archive_status'))).some((it) => it.endsWith('.ready')), {
        what: 'the archiving of the undone WAL',
        timeoutMs,
      });
      await beta.query('checkpoint');
      await beta.stop();
      await appendFile(join(beta.dataDir, 'postgresql.conf'), `restore_command = 'cp ${archive}/%f %p'\n`);
      await rewindTo(beta, alpha, ['--restore-target-wal']);
      await beta.writeConfig();
      await beta.becomeStandbyOf(alpha);
      if (hasHistory) {
        // As after a start with `restore_command`, which fails on that timeline.
        await writeOwned(join(wal, '00000002.history'), await readFile(join(archive, '00000002.history'), 'utf8'));
        await appendFile(join(beta.dataDir, 'postgresql.auto.conf'), "recovery_target_timeline = 'current'\n");
      }
      await beta.start();

      await alpha.query(`begin; create table orders(id int primary key); insert into orders values (1);
      alter table orders add amount int; insert into orders values (2, 2); commit`);
      await alpha.query('vacuum full pg_class, pg_attribute');
      // The restartpoint deletes the rewrite mappings, which the copy must then find in the WAL.
      await alpha.query('checkpoint');
      await alpha.query('insert into orders values (3, 3)');
      await beta.untilReplayed(alpha);
      await beta.query('checkpoint');
      const undone = (await walFilesIn(wal)).filter((name) => name.startsWith('00000002'));
      expect(undone.length).toBeGreaterThan(1);

      await cluster().configure({
        slots: { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } },
        failover_slots: { restart: 'allow' },
      });
      await cluster().startAgents();
      await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
      for (const { agent } of cluster().members.values()) await agent.kill();
      await alpha.kill();
      await beta.promote();
      const rows = `select from pg_logical_slot_peek_changes('orders', null, null) where data like 'table%'`;
      expect(await beta.query(rows)).toHaveLength(3);
    });
  },
);
