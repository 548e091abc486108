import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { readSlotBackup } from '../../../src/slots/postgres/backup/slot-backup.ts';
import { createLocalServer } from '../../../src/slots/postgres/local-server.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { asServerUser } from '../../sandbox/server-user.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, passwords } from '../postgres/managed-members.ts';
import { never } from '../postgres/servers.ts';

describe.each(await completePostgres())('a cluster that is made from a backup, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let original: ManagedMember;
  let backup: string;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    original = await managedMember(sandbox, postgres, 'original');
    await original.server.bootstrap(original.plan(), allowed, never);
    await original.query('create table orders (id int)');
    await original.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await original.query('insert into orders select generate_series(1, 100)');
    const { address, credentials, dataDir, timeouts, clock } = original.settings;
    const nothing = { replicationCredentials: null, control: null, slotNotes: () => undefined };
    const agent = createLocalServer({ member: 'original', address, credentials, dataDir, timeouts, clock, ...nothing });
    const isWritten = async (): Promise<boolean> => {
      await agent.look(never);
      return (await readSlotBackup(dataDirectory(dataDir)))?.slots.length === 1;
    };
    await eventually(isWritten, { what: 'the agent to write the slot down' });
    await agent.close();
    backup = join(original.home, 'backup');
    const args = [`--pgdata=${backup}`, `--dbname=${original.url}`, '--username=streamer', '--checkpoint=fast'];
    const line = asServerUser(join(postgres.binDir, 'pg_basebackup'), args);
    await run(line.command, line.args, { env: { PGPASSWORD: passwords.replication } });
    // The archive tells how far the original got once it has WAL from after the backup.
    await original.query('checkpoint');
  });
  afterAll(() => sandbox.close());

  test('has the slots of the original, with everything that their consumers have not had', async () => {
    // In life the method's script calls the command itself (docs/backups.md). Here it could not read the program, where root tests.
    const config = `restore_command = 'cp ${join(original.settings.dataDir, 'pg_wal')}/%f %p'\n`;
    await appendFile(join(backup, 'postgresql.auto.conf'), config);
    const command = ['restore-slots', '-D', backup, '-U', 'admin', '--bin-dir', postgres.binDir];
    await run(process.execPath, [slotkeeperScript(), ...command]);
    const restored = await managedMember(sandbox, postgres, 'restored', {
      bootstrap: {
        ...original.settings.bootstrap,
        method: {
          kind: 'command',
          command: ['/bin/sh', '-c', `cp -a ${backup} "$0"`, join(sandbox.folder, 'restored', 'data')],
          options: [],
          noParams: true,
          keepExistingRecoveryConf: false,
          recoveryConf: null,
        },
      },
    });
    await restored.server.bootstrap(restored.plan(), allowed, never);
    const changes = await restored.query<{ data: string }>(
      `select data from pg_logical_slot_get_changes('orders', null, null) where data like '%INSERT%'`,
    );
    expect(changes.map(({ data }) => Number(/:(\d+)$/.exec(data)?.[1]))).toEqual(
      Array.from({ length: 100 }, (_, row) => row + 1),
    );
  });
});
