import { join } from 'node:path';
import process from 'node:process';
import { describe, expect, test } from 'vitest';
import { parseLsn } from '../../../src/domain/lsn.ts';
import { workOn } from '../../../src/manage/postgres/conf/work-on.ts';
import { archiveHoles } from '../../../src/manage/postgres/wal/archive-holes.ts';
import { archiveCompleter } from '../../../src/manage/postgres/wal/complete-archive.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { takeTimelines } from '../../../src/postgres/files/taken-timelines.ts';
import { readSlotBackup } from '../../../src/slots/postgres/backup/slot-backup.ts';
import { Consumer } from '../../demo/consumer.ts';
import { managedMember } from '../../integration/postgres/managed-members.ts';
import { never } from '../../integration/postgres/servers.ts';
import { makeOwned, writeOwned } from '../../sandbox/base-backup.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { emptyServer } from '../../sandbox/postgres-server.ts';
import { run } from '../../sandbox/run.ts';
import { archiveAll } from '../../support/backups/restored-server.ts';
import { type BackupTool, backupTools } from '../../support/backups/tools.ts';
import { timeoutMs, untilLeads } from '../../support/cluster-state.ts';
import { slotkeeper, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';

/** WAL that a slot needs stays in the archive, although the backups that it belongs to are old. */
describe.each(Object.entries(backupTools))('%s', { timeout: 5 * timeoutMs }, (name, setUp) => {
  const cluster = useCluster({
    members: [{ name: 'alpha', upstream: null }],
    major: 15,
    settings: { archive_mode: true, archive_command: '' },
  });
  const alpha = () => cluster().member('alpha');
  let tool: BackupTool;
  let rows = 0;
  /** What the consumer had before the restore. */
  let received: ReadonlySet<number> = new Set();

  /** So many rows, each number once, and the WAL file that they are in is archived. */
  async function writeAndArchive(count: number): Promise<void> {
    const { server } = alpha();
    await server.query('insert into orders select generate_series($1::int, $2::int)', [rows + 1, rows + count]);
    rows += count;
    await archiveAll(server, timeoutMs);
  }

  const askArchive = (): Promise<string> =>
    slotkeeper(alpha(), 'backup-info', '--restore-command', tool.restoreCommand(alpha().server.dataDir));

  test('nothing that a slot needs is removed while its consumer is away', async () => {
    const { server } = alpha();
    await server.query('create table orders (id bigint primary key); create publication orders for table orders');
    tool = await setUp(cluster().sandbox, alpha());
    await server.alterSystem({ archive_command: tool.archiveCommand });
    // No tool keeps WAL from before its first backup, and Barman makes none before it has some.
    await writeAndArchive(0);
    await tool.backup();
    await cluster().configure({ slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } } });
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await eventually(async () => (await cluster().read()).status?.value?.extras?.logical.has('orders'), {
      what: 'the slot to be published',
      timeoutMs,
    });
    for (let backup = 0; backup < 2; backup += 1) {
      await writeAndArchive(100);
      await tool.backup();
    }
    await writeAndArchive(100);
    expect(await tool.expire()).toMatch(/^nothing is removed: a slot needs WAL from 0000000100000000000000/m);
    expect(await tool.backups()).toBe(3);
    expect(await askArchive()).toMatch(/A backup that begins now needs WAL from \w+ on, for orders\./);
  });

  test('old backups go once the consumer has got on', async () => {
    const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary: cluster().primaryUrl });
    consumer.start();
    await eventually(() => consumer.distinct === rows, { what: 'all rows to arrive', timeoutMs });
    expect(consumer.duplicated).toBe(0);
    await tool.backup();
    await eventually(
      async () => {
        await alpha().server.query('checkpoint');
        // Without a row the consumer confirms only every 30 s, and the restart position may need two confirmations.
        await alpha().server.query('insert into orders values ($1)', [(rows += 1)]);
        return !(await tool.expire()).includes('nothing is removed');
      },
      { what: 'the slot to need nothing from before the newest backup', timeoutMs: 3 * timeoutMs, intervalMs: 500 },
    );
    // A restore uses the agent's last note, which lags by seconds. The manual keeps a spare backup for that, and this test has none.
    const [slot] = await alpha().server.query<{ lsn: string }>(
      `select restart_lsn::text as lsn from pg_replication_slots where slot_name = 'orders'`,
    );
    await eventually(
      async () => {
        await alpha().server.query('insert into orders values ($1)', [(rows += 1)]);
        const note = await readSlotBackup(dataDirectory(alpha().server.dataDir));
        return note!.slots[0]!.state.restartLsn >= parseLsn(slot!.lsn)!;
      },
      { what: 'a note of that position', timeoutMs },
    );
    await consumer.stop();
    received = consumer.rows;
    expect(await tool.backups()).toBe(1);
  });

  // Barman starts Python for each file that it fetches.
  if (isCiSelection && name === 'Barman') return;

  test('a timeline number that a promotion has skipped is found, and added to the archive', async () => {
    await writeAndArchive(100);
    await tool.backup();
    const { server, agent } = alpha();
    await agent.stop();
    await server.stop();
    await writeOwned(join(server.dataDir, 'standby.signal'), '');
    await server.start();
    await takeTimelines(dataDirectory(server.dataDir), 2);
    await server.promote();
    await agent.start();
    await writeAndArchive(100);
    const recoveryConf = { restore_command: tool.restoreCommand(server.dataDir) };
    const place = { dataDir: server.dataDir, recoveryConf };
    const { settings } = await managedMember(cluster().sandbox, await findPostgres(15), 'managed', place);
    const work = await workOn(settings);
    expect(await archiveHoles(work, { timeline: 3, segmentBytes: 2 ** 24 }, never)).toMatchObject({ missing: [2] });
    // The next test restores across it.
    await archiveCompleter()(work, true, never);
    await tool.takeIn();
  });

  test('a restored backup has its slot, and the consumer misses nothing', { timeout: 12 * timeoutMs }, async () => {
    const { sandbox } = cluster();
    const postgres = await findPostgres(15);
    const server = await emptyServer(sandbox, { name: 'restored', postgres });
    await makeOwned(server.dataDir);
    await tool.restore(server.dataDir);
    await server.writeConfig();
    await writeOwned(
      join(server.dataDir, 'postgresql.auto.conf'),
      `restore_command = '${tool.restoreCommand(server.dataDir).replaceAll("'", "''")}'\n`,
    );
    // The command asks for about a hundred files, and Barman takes seconds for each on a busy machine.
    const command = [slotkeeperScript(), 'restore-slots', '-D', server.dataDir];
    const said = await run(process.execPath, command, { timeoutMs: 10 * timeoutMs });
    console.info(said);
    expect(said).not.toContain('00000002.history');
    await server.start();
    const findPrimary = (): Promise<string> => Promise.resolve(server.connUrl());
    const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
    consumer.start();
    await server.query('insert into orders values (1000000)');
    await eventually(() => consumer.rows.has(1_000_000), { what: 'the newest row to arrive', timeoutMs });
    await consumer.stop();
    const data = (await server.query<{ id: string }>('select id from orders')).map(({ id }) => Number(id));
    const missing = data.filter((row) => !consumer.rows.has(row) && !received.has(row));
    const again = [...consumer.rows].filter((row) => received.has(row));
    console.info(`${tool.name}: ${data.length} rows, ${missing.length} missing, ${again.length} again`);
    expect(missing).toEqual([]);
    expect(data.length).toBe(rows + 1);
    await server.stop();
  });

  test('without asking slotkeeper the WAL is gone, and backup-info says so', async () => {
    await writeAndArchive(100);
    await writeAndArchive(100);
    await tool.backup();
    await tool.expireBlindly();
    await expect(askArchive()).rejects.toThrow(
      /That file could not be fetched from the archive: .*After a restore, orders would be/s,
    );
  });
});
