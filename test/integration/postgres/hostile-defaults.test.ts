import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { connect } from '../../../src/postgres/connection/client.ts';
import { ping } from '../../../src/postgres/monitor/ping.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import type { Statement } from '../../../src/postgres/connection/statement.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { oneInCi } from '../../support/extent.ts';
import { testWhere } from '../../support/where.ts';
import { eachPostgres, localServer, logicalSlot, never, settingsFor, superuser, whileLogging } from './servers.ts';

/** What people set for all sessions of a server, a database or a role, in the worst value. */
const hostile: Readonly<Record<string, string>> = {
  default_transaction_isolation: 'serializable',
  default_transaction_read_only: 'on',
  default_transaction_deferrable: 'on',
  statement_timeout: '1ms',
  lock_timeout: '1ms',
  idle_in_transaction_session_timeout: '1ms',
  search_path: 'nowhere',
  DateStyle: 'SQL, DMY',
  IntervalStyle: 'sql_standard',
  TimeZone: 'Asia/Kathmandu',
  bytea_output: 'escape',
  client_encoding: 'LATIN1',
  standard_conforming_strings: 'off',
  extra_float_digits: '-15',
  row_security: 'off',
  default_tablespace: 'nowhere',
  client_min_messages: 'debug5',
  exit_on_error: 'on',
  array_nulls: 'off',
  quote_all_identifiers: 'on',
};
/** These two end a session, and can't be named to an older server: they are in force until the first statement. */
const newer: readonly (readonly [since: number, name: string, value: string])[] = [
  [14, 'idle_session_timeout', '2s'],
  [17, 'transaction_timeout', '2s'],
];

const patient = { connectTimeoutMs: 10_000, statementTimeoutMs: 0 };
const statement = (text: string): Statement<null> => ({ verb: text, text, values: [], read: () => null });

const tested = oneInCi('last', await eachPostgres());

describe.each(tested)('sessions on PostgreSQL $version', (postgres) => {
  const { major } = postgres;
  const settings = Object.entries(hostile)
    .concat(newer.flatMap(([since, name, value]) => (major >= since ? [[name, value]] : [])))
    // From 19 on it can't be switched off.
    .filter(([name]) => major < 19 || name !== 'standard_conforming_strings');
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let standby: PostgresServer;
  let above: LocalServer;
  let below: LocalServer;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await startPrimary(sandbox, { name: 'one', postgres });
    standby = await startStandby(sandbox, { name: 'two', postgres, upstream: primary });
    above = localServer(primary);
    below = localServer(standby);
    await primary.withClient(async (client) => {
      await client.query('create role nobody');
      for (const [name, value] of settings) {
        await client.query(`alter database postgres set ${name} = '${value}'`);
        await client.query(`alter role postgres set ${name} = '${value}'`);
      }
      await client.query(`alter role postgres set role = 'nobody'`);
    });
    // Of the server itself, too, where all of it is in force for whoever says nothing else.
    const lines = settings.map(([name, value]) => `${name} = '${value}'\n`).join('');
    for (const server of [standby, primary]) {
      await appendFile(join(server.dataDir, 'postgresql.conf'), lines);
      process.kill((await server.postmasterPid())!, 'SIGHUP');
    }
    await eventually(
      () =>
        standby.query('select 1').then(
          () => false,
          () => true,
        ),
      { what: 'the defaults to be in force' },
    );
  });
  afterAll(async () => {
    await Promise.all([above.close(), below.close()]);
    await sandbox.close();
  });

  test('see the same, whatever the defaults are', async () => {
    const look = await above.look(never);
    expect(look).toMatchObject({ role: 'primary', privileges: { superuser: true, replication: true } });
    expect(Math.abs(look.startedAtWallMs - Date.now())).toBeLessThan(600_000);
    expect(await below.look(never)).toMatchObject({ role: 'standby', timeline: 1 });
    // A session that is idle between two looks stays.
    let lost = 0;
    const forget = below.onLost(() => (lost += 1));
    await delay(2_500);
    await below.look(never);
    forget();
    expect(lost).toBe(0);
  });

  testWhere(major >= 14)('begin although the idle timeout is shorter than the first round trip', async () => {
    const { address } = settingsFor(primary);
    const admin = await connect(address, superuser, patient, never);
    await admin.run(statement(`create role hasty login; alter role hasty set idle_session_timeout = '1ms'`), never);
    await admin.close();
    // A busy client lets the timeout pass.
    const busy = setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10));
    const session = await connect(address, { ...superuser, user: 'hasty' }, patient, never).finally(() =>
      clearInterval(busy),
    );
    expect(await session.answersTo('show idle_session_timeout', never)).toMatchObject([{ rows: [['0']] }]);
    await session.close();
  });

  test('make, move and drop slots, and change settings', async () => {
    const slot = { name: 's', database: 'postgres', plugin: 'test_decoding' };
    // It waits for the lock of this transaction, for longer than any of the timeouts.
    const writer = await connect(settingsFor(primary).address, superuser, patient, never);
    await writer.run(statement('begin'), never);
    await writer.run(statement('select txid_current()'), never);
    const creating = above.createLogicalSlot(slot, never);
    await delay(2_500);
    await writer.run(statement('commit'), never);
    await writer.close();
    await creating;
    await above.createPhysicalSlot({ name: 'p' }, never);
    const position = (await above.look(never)).currentLsn!;
    await above.advancePhysicalSlot({ name: 'p', target: position }, never);
    await below.setFeedback('on', never);
    await eventually(async () => (await below.look(never)).settings.hotStandbyFeedback, { what: 'feedback' });
    expect(await above.dropSlot({ name: 'p', type: 'physical' }, never)).toBe(true);
    expect(await above.dropSlot({ name: 's', type: 'logical' }, never)).toBe(true);
  });

  testWhere(major >= 16)('make, copy and move slots on a standby', async () => {
    const template = { name: 'template', database: 'postgres', plugin: 'pgoutput' };
    await whileLogging(above, below.createLogicalSlot(template, never));
    const target = (await below.look(never)).replayedLsn!;
    const copy = { name: 'copy', template: 'template', database: 'postgres', plugin: 'test_decoding', target };
    expect(await below.copyFromTemplate(copy, never)).toBeGreaterThan(0n);
    expect(logicalSlot((await below.look(never)).slots, 'copy').plugin).toBe('test_decoding');
    expect(await below.dropSlot({ name: 'copy', type: 'logical' }, never)).toBe(true);
  });

  testWhere(major >= 17)(
    'pass a trigger that writes at each login, which keeps everybody else out of a standby',
    async () => {
      await primary.withClient(async (client) => {
        await client.query('set default_transaction_read_only = off; set statement_timeout = 0; set role none');
        await client.query(`create table public.logins (at timestamptz)`);
        await client.query(
          `create function public.note_login() returns event_trigger language plpgsql as $$
         begin insert into public.logins values (now()); end $$`,
        );
        await client.query('create event trigger note_login on login execute function public.note_login()');
        await client.query('alter event trigger note_login enable always');
      });
      await eventually(
        () =>
          standby
            .withClient(() => Promise.resolve())
            .then(
              () => null,
              () => true,
            ),
        {
          what: 'the trigger to be on the standby',
        },
      );
      const anew = localServer(standby);
      expect(await anew.look(never)).toMatchObject({ role: 'standby' });
      await anew.close();
    },
  );

  testWhere(major >= 17)('log in to a primary whose login trigger would wait for a dead standby', async () => {
    const { address } = settingsFor(primary);
    const admin = await connect(address, superuser, patient, never);
    const logins = async (): Promise<unknown> => (await admin.answersTo('table public.logins', never))[0]?.rowCount;
    const logIn = async (user: string, replication = false): Promise<void> => {
      const credentials = { ...superuser, user, password: 'secret' };
      await (await connect(address, credentials, { ...patient, replication }, never)).close();
    };
    await admin.answersTo(
      `create role strong login superuser password 'secret';
       create role weak login replication password 'secret';
       alter function public.note_login() security definer;
       set synchronous_commit = local`,
      never,
    );
    await admin.answersTo(`alter system set synchronous_standby_names = 'dead'`, never);
    await admin.answersTo('select pg_reload_conf()', never);
    try {
      const before = await logins();
      await logIn('strong');
      await logIn('strong', true);
      expect(await ping(address, superuser.user, 10_000)).toBe('accepting');
      expect(await logins()).toBe(before);

      await logIn('weak');
      expect(await logins()).toBe(Number(before) + 1);

      // The first login after the grant only learns of it.
      await admin.answersTo('grant set on parameter event_triggers to weak', never);
      await logIn('weak');
      await logIn('weak');
      expect(await logins()).toBe(Number(before) + 2);
    } finally {
      await admin.answersTo('alter system reset synchronous_standby_names', never);
      await admin.answersTo('select pg_reload_conf()', never);
      await admin.close();
    }
  });

  testWhere(major >= 17)('mark slots over a replication connection', async () => {
    await above.createLogicalSlot({ name: 'marked', database: 'postgres', plugin: 'pgoutput' }, never);
    await above.setFailover({ name: 'marked', failover: true }, never);
    expect(logicalSlot((await above.look(never)).slots, 'marked').failover).toBe(true);
  });
});
