import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { restoreSlotsCommand } from '../../../src/commands/backup/restore-slots.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { childrenOf, commandLineOf } from '../../../src/process/process-table.ts';
import { readSlotBackup } from '../../../src/slots/postgres/backup/slot-backup.ts';
import { makeOwned, takeBaseBackup, writeOwned } from '../../sandbox/base-backup.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { archiveAll, copyOwned, restoreSlots, unpackBackup } from '../../support/backups/restored-server.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres, postgresMajorsSince } from '../../support/majors.ts';
import { localServer, never } from './servers.ts';

const newest = (await completePostgres(postgresMajorsSince(13))).slice(-1);

/** The rest, with tables that change and consumers that go on, is in long/restore-slots.test.ts. */
describe.each(newest)('a restored server, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  beforeAll(async () => {
    sandbox = await Sandbox.open();
  });
  afterAll(() => sandbox.close());

  test('has its slot, with every change that the consumer has not had', async () => {
    const archive = join(await sandbox.makeFolder('archive', 'server'), 'wal');
    await makeOwned(archive);
    const wal_level = postgres.major >= 19 ? 'replica' : 'logical';
    const settings = {
      wal_level,
      max_prepared_transactions: 2,
      archive_mode: true,
      archive_command: `cp %p ${archive}/%f`,
    };
    const original = await startPrimary(sandbox, { name: 'original', postgres, settings });
    await original.query('create table orders (id int)');
    const backup = join(original.home, 'backup');
    await original.withClient((client) => takeBaseBackup(client, postgres.major, original.dataDir, backup));
    // It is in the WAL only.
    await original.query("select pg_create_logical_replication_slot('orders', 'test_decoding')");
    await original.query('insert into orders select generate_series(1, 50)');
    const saved = () => readSlotBackup(dataDirectory(original.dataDir));
    // As `slotkeeper plan` looks.
    const asking = localServer(original, { slotNotes: null });
    await asking.look(never);
    await asking.close();
    expect(await saved()).toBeNull();
    const agent = localServer(original);
    const isWritten = async (): Promise<boolean> => {
      await agent.look(never);
      return (await saved())?.slots.length === 1;
    };
    await eventually(isWritten, { what: 'the agent to write the slot down' });
    await agent.close();
    await original.query('insert into orders select generate_series(51, 100)');
    // A new slot would wait for its end, which nobody may ever order.
    await original.query("begin; insert into orders values (0); prepare transaction 'left'");
    await archiveAll(original);
    await original.stop();
    // As if a checkpoint had written its state file while the backup was taken.
    for (const name of await readdir(join(original.dataDir, 'pg_twophase')))
      await copyOwned(join(original.dataDir, 'pg_twophase', name), join(backup, 'pg_twophase', name));

    const restore = { wal_level, max_prepared_transactions: 2, restore_command: `cp ${archive}/%f %p` };
    const restored = await unpackBackup(sandbox, backup, {
      name: 'restored',
      postgres,
      layout: 'debian',
      settings: restore,
    });
    const { slots } = await restoreSlots(restored);
    expect(await restored.query('select gid from pg_prepared_xacts')).toEqual([{ gid: 'left' }]);
    // What it was started with for the moment has not stayed.
    expect(await restored.query("select from pg_settings where name = 'autovacuum' and setting = 'on'")).toHaveLength(
      1,
    );
    expect(slots).toEqual([expect.objectContaining({ slot: 'orders', waiting: 100, why: null })]);
    const next = localServer(restored, { slotNotes: null });
    sandbox.atClose(() => next.close());
    expect((await next.look(never)).skipWindow).toMatchObject({ slots: ['orders'], commits: 'none', isRestore: true });
    const changes = await restored.query<{ data: string }>(
      `select data from pg_logical_slot_get_changes('orders', null, null) where data like '%INSERT%'`,
    );
    expect(changes.map(({ data }) => Number(/:(\d+)$/.exec(data)?.[1]))).toEqual(
      Array.from({ length: 100 }, (_, row) => row + 1),
    );
  });

  test('has its slot from a backup of a standby, which lacks it and has an old list', async () => {
    const archive = join(await sandbox.makeFolder('shared', 'server'), 'wal');
    await makeOwned(archive);
    const settings = { wal_level: 'logical', archive_mode: true, archive_command: `cp %p ${archive}/%f` };
    const primary = await startPrimary(sandbox, { name: 'primary', postgres, settings });
    const agent = localServer(primary);
    const isWritten = async (slots: number): Promise<boolean> => {
      await agent.look(never);
      return (await readSlotBackup(dataDirectory(primary.dataDir)))?.slots.length === slots;
    };
    await eventually(() => isWritten(0), { what: 'the agent to write down that there is none' });
    const standby = await startStandby(sandbox, { name: 'standby', postgres, upstream: primary });
    await primary.query('create table orders (id int)');
    await primary.query("select pg_create_logical_replication_slot('orders', 'test_decoding')");
    await eventually(() => isWritten(1), { what: 'the agent to write the slot down' });
    await agent.close();
    await primary.query('checkpoint');
    const [at] = await primary.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
    const isReplayed = 'select from pg_last_wal_replay_lsn() as lsn where lsn >= $1';
    await eventually(async () => (await standby.query(isReplayed, [at?.lsn])).length === 1, { what: 'the replay' });
    await standby.query('checkpoint');
    const ofStandby = localServer(standby);
    await ofStandby.look(never);
    await ofStandby.close();
    const backup = join(standby.home, 'backup');
    await standby.withClient((client) => takeBaseBackup(client, postgres.major, standby.dataDir, backup));
    expect((await readSlotBackup(dataDirectory(backup)))?.slots).toEqual([]);
    await archiveAll(primary);
    await primary.query('insert into orders select generate_series(1, 10)');
    await archiveAll(primary);
    await standby.stop();
    await primary.stop();

    const restore = { wal_level: 'logical', restore_command: `cp ${archive}/%f %p` };
    const restored = await unpackBackup(sandbox, backup, { name: 'again', postgres, settings: restore });
    // Where such a backup ended, only that program tells. Small packages lack it.
    const canTell = existsSync(join(postgres.binDir, 'pg_controldata'));
    const { slots, isCurrent } = await restoreSlots(restored, ...(canTell ? [] : ['--beyond', '0/9000000']));
    expect(slots).toEqual([expect.objectContaining({ slot: 'orders', waiting: 10, why: null })]);
    expect(isCurrent).toBe(true);
    await restored.stop();
  });

  test('recovers to the end of the WAL in it without recovery.signal, whatever its settings say', async () => {
    const archive = join(await sandbox.makeFolder('later', 'server'), 'wal');
    await makeOwned(archive);
    const settings = { wal_level: 'logical', archive_mode: true, archive_command: `cp %p ${archive}/%f` };
    const original = await startPrimary(sandbox, { name: 'mistaken', postgres, settings });
    await original.query('create table orders (id int); insert into orders values (1)');
    const backup = join(original.home, 'backup');
    await original.withClient((client) => takeBaseBackup(client, postgres.major, original.dataDir, backup, 'all'));
    await original.query('delete from orders');
    await archiveAll(original);
    await original.stop();

    const restore = { wal_level: 'logical', restore_command: `cp ${archive}/%f %p`, recovery_target_name: 'long_ago' };
    const restored = await unpackBackup(sandbox, backup, { name: 'undone', postgres, settings: restore });
    await rm(join(restored.dataDir, 'recovery.signal'));
    await restoreSlots(restored, '--beyond', '0/9000000');
    expect(await restored.query('select id from orders')).toEqual([{ id: 1 }]);
    await restored.stop();
    await expect(restoreSlots(restored)).rejects.toThrow(/has already been run on .*\. Its slots are: none/);

    const again = await unpackBackup(sandbox, backup, { name: 'cut', postgres, settings: restore });
    await rm(join(again.dataDir, 'recovery.signal'));
    const repair = await cutBeforeEnd(archive, again.dataDir);
    await expect(restoreSlots(again, '--beyond', '0/9000000')).rejects.toThrow(/WAL ends before end of online backup/);
    await repair();
    // The operator's own start.
    await again.start();
    expect(await again.query('select id from orders')).toEqual([{ id: 1 }]);
    await again.stop();
  }, 120_000);

  test('ends in the middle of a recovery when it is told to, and can be called again', async () => {
    const archive = join(await sandbox.makeFolder('slow', 'server'), 'wal');
    await makeOwned(archive);
    const settings = { wal_level: 'logical', archive_mode: true, archive_command: `cp %p ${archive}/%f` };
    const original = await startPrimary(sandbox, { name: 'long', postgres, settings });
    const backup = join(original.home, 'backup');
    await original.withClient((client) => takeBaseBackup(client, postgres.major, original.dataDir, backup));
    await original.query('create table orders (id int); insert into orders values (1)');
    await archiveAll(original);
    await original.query('insert into orders values (2)');
    await archiveAll(original);
    await original.stop();

    const first = /file ([0-9A-F]{24})/.exec(await readFile(join(backup, 'backup_label'), 'utf8'))?.[1] ?? '';
    const asked = join(archive, 'asked');
    const mounted = join(archive, 'mounted');
    // Only the server's own requests hang, not those with which the command searches the archive beforehand.
    const hangs = `[ -e ${mounted} ] || exit 1; case %p/%f in *slotkeeper/*|*/${first}|*.history) cp ${archive}/%f %p;; *) touch ${asked}; while [ ! -e ${asked}.go ]; do [ -e ${asked} ] || exit 1; sleep 0.1; done; cp ${archive}/%f %p;; esac`;
    const restore = { wal_level: 'logical', restore_command: hangs };
    const restored = await unpackBackup(sandbox, backup, { name: 'stopped', postgres, settings: restore });
    // PostgreSQL would take it for an archive that ends with the backup.
    await expect(restoreSlots(restored, '--beyond', '0/9000000')).rejects.toThrow(/restore_command could not fetch 0/);
    await writeOwned(mounted, '');
    const untilAsked = async (): Promise<ChildProcess> => {
      const places = ['-D', restored.dataDir, '--bin-dir', restored.binDir];
      const child = spawn(process.execPath, [slotkeeperScript(), 'restore-slots', ...places, '--beyond', '0/9000000']);
      await eventually(() => existsSync(asked), { what: 'the second file to be asked for', timeoutMs: 30_000 });
      return child;
    };
    const command = await untilAsked();
    command.kill('SIGTERM');
    await eventually(() => command.exitCode !== null, { what: 'the command to end', timeoutMs: 30_000 });
    expect(await restored.postmasterPid()).toBeUndefined();

    // On a terminal, it shows how far the replay is.
    await rm(asked);
    const [shown, ending]: [string[], AbortController] = [[], new AbortController()];
    const terminal: Terminal = {
      ...{
        out: (line) => void shown.push(line),
        err: (line) => void shown.push(line),
        columns: 80,
        colour: false,
        env: {},
      },
      ...{ onHangup: () => undefined, stop: ending.signal, confirm: null, readInput: () => Promise.resolve('') },
    };
    const { dataDir, binDir } = restored;
    const options = { dataDir, binDir, configDir: null, username: 'postgres', beyond: '0/9000000', json: false };
    await Promise.all([
      expect(restoreSlotsCommand(options, terminal)).rejects.toThrow(),
      eventually(() => existsSync(asked) && /^Replaying WAL on [^]*\b16 MB/.test(shown.join('\n')), {
        what: 'the progress of the replay',
        timeoutMs: 30_000,
      }).finally(() => ending.abort()),
    ]);

    // In the checkpoint at the end of the recovery.
    await rm(asked);
    const second = await untilAsked();
    const pid = (await restored.postmasterPid()) ?? 0;
    const checkpointer =
      childrenOf({ pid }).find((child) => commandLineOf(child.pid).includes('checkpointer'))?.pid ?? Number.NaN;
    process.kill(checkpointer, 'SIGSTOP');
    await writeOwned(`${asked}.go`, '');
    const isOver = (): boolean => !existsSync(join(restored.dataDir, 'recovery.signal'));
    await eventually(isOver, { what: 'the recovery to be over', timeoutMs: 30_000 });
    second.kill('SIGTERM');
    await delay(1_000);
    process.kill(checkpointer, 'SIGCONT');
    await eventually(() => second.exitCode !== null, { what: 'the command to end', timeoutMs: 30_000 });
    await restoreSlots(restored, '--beyond', '0/9000000');
    expect(await restored.query('select id from orders')).toHaveLength(2);
    // A third recovery would not know the recovery target.
    expect(await restored.query('select timeline_id from pg_control_checkpoint()')).toEqual([{ timeline_id: 2 }]);
    await restored.stop();
  }, 120_000);
});

/** Makes the WAL in a backup end before the backup does. Resolves to what repairs it. */
async function cutBeforeEnd(archive: string, dataDir: string): Promise<() => Promise<void>> {
  const history = (await readdir(archive)).find((name) => name.endsWith('.backup')) ?? '';
  const text = await readFile(join(archive, history), 'utf8');
  const [, stop = '', file = ''] = /^STOP WAL LOCATION: \S+\/(\S+) \(file (\S+)\)/m.exec(text) ?? [];
  const path = join(dataDir, 'pg_wal', file);
  const whole = await readFile(path);
  const lastBytes = 32;
  await writeFile(path, Buffer.from(whole).fill(0, (Number.parseInt(stop, 16) % whole.length) - lastBytes));
  return () => writeFile(path, whole);
}
