import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { subscriptions, type SubscriptionsOptions } from '../../../src/commands/clients/subscriptions.ts';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import { settingsOf } from '../../../src/postgres/connection/conninfo.ts';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { freePort } from '../../sandbox/ports.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { makeAuthority } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { oneInCi } from '../../support/extent.ts';
import { postgresMajors } from '../../support/majors.ts';
import { consulForTest, type ConsulForTest } from '../../support/servers.ts';
import { aMember } from '../../support/turns.ts';

const never = new AbortController().signal;
/** From here on a subscription can use a foreign server. */
const serversSince = 19;

describe.each(oneInCi('last', postgresMajors()))('slotkeeper subscriptions, PostgreSQL %i', (major) => {
  let sandbox: Sandbox;
  let place: ConsulForTest;
  let publisher: PostgresServer;
  let subscriber: PostgresServer;
  /** Of the former primary, which is gone. */
  let gone = 0;
  const scope = `subscriptions${major}`;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    place = await consulForTest(sandbox);
    const postgres = await findPostgres(major);
    publisher = await startPrimary(sandbox, { name: 'publisher', postgres });
    subscriber = await startPrimary(sandbox, { name: 'subscriber', postgres, auth: 'scram-sha-256' });
    gone = await freePort();
    await storeMember('alpha', gone);
    await storeMember('beta', publisher.port);
    await store('leader', 'beta');
    await publisher.query('create table orders (id int primary key); create publication orders for table orders');
    await subscriber.query('create database "Shop"');
    await subscriber.query('create table orders (id int primary key)', [], 'Shop');
  });
  afterAll(() => sandbox.close());

  const urlOf = (path: string): string =>
    `http://${place.address.host}:${place.address.port}/v1/kv/${place.prefix}/${scope}/${path}`;

  async function store(path: string, value: string): Promise<void> {
    expect((await fetch(urlOf(path), { method: 'PUT', body: value })).ok).toBe(true);
  }

  function storeMember(name: string, port: number): Promise<void> {
    return store(
      `members/${name}`,
      encodeMember({ ...aMember(name), connUrl: `postgres://127.0.0.1:${port}/postgres` }),
    );
  }

  async function command(more: Partial<SubscriptionsOptions>, stop = never): Promise<{ code: number; said: string }> {
    const said: string[] = [];
    const say = (line: string): void => void said.push(line);
    const env = { PGPASSWORD: subscriber.password, PGUSER: 'postgres' };
    const terminal: Terminal = {
      ...{ out: say, err: say, columns: null, colour: false, env, onHangup: () => undefined, stop },
      ...{ confirm: null, readInput: () => Promise.resolve('') },
    };
    const consul = `${place.address.host}:${place.address.port}`;
    const access = { configFile: null, consul, scope, namespace: place.prefix, tokenFile: null };
    const usual = { subscribers: [`host=127.0.0.1 port=${subscriber.port}`], to: null, json: false };
    const code = await subscriptions({ ...access, ...usual, redirect: false, force: false, ...more }, terminal);
    return { code, said: said.join('\n') };
  }

  async function rowArrives(row: number): Promise<void> {
    await publisher.query('insert into orders values ($1)', [row]);
    const found = () => subscriber.query('select from orders where id = $1', [row], 'Shop');
    await eventually(async () => (await found()).length > 0, { what: `row ${row} to arrive` });
  }

  it('shows one that stays with a former primary, and redirects it: all else in its connection is as it was', async () => {
    await publisher.query("select pg_create_logical_replication_slot('orders', 'pgoutput')");
    const before = `user=postgres password='top secret' host=127.0.0.1 port=${gone} dbname=postgres application_name=dwh`;
    await subscriber.query(
      `create subscription "Orders" connection '${before.replaceAll("'", "''")}' publication orders
         with (connect = false, slot_name = orders)`,
      [],
      'Shop',
    );
    await subscriber.alterSystem({ log_statement: 'all' });
    const shown = await command({});
    expect(shown).toMatchObject({ code: exitCodes.ok });
    expect(shown.said).toMatch(/\| Shop +\| Orders +\| alpha, not the primary, disabled +\| orders \|/);

    await subscriber.query('alter subscription "Orders" enable', [], 'Shop');
    const mended = await command({ redirect: true, force: true });
    expect(mended.said).toContain(`Success: Orders in Shop on 127.0.0.1:${subscriber.port} reads from the primary`);
    expect(mended.code).toBe(exitCodes.ok);
    expect(shown.said + mended.said).not.toContain('secret');
    expect(await subscriber.logTail(1_000)).not.toContain('secret');

    const [row] = await subscriber.query<{ conninfo: string }>('select subconninfo as conninfo from pg_subscription');
    expect(row?.conninfo).toBe(
      `user=postgres password='top secret' host=127.0.0.1,127.0.0.1 port=${gone},${publisher.port} dbname=postgres ` +
        'application_name=dwh target_session_attrs=read-write ' +
        'connect_timeout=3 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1',
    );
    // It was made without a connection, so it knows no tables yet.
    await subscriber.query('alter subscription "Orders" refresh publication', [], 'Shop');
    await rowArrives(1);
    expect((await command({})).said).toMatch(/\| Orders +\| the primary +\|/);
    await subscriber.query('drop subscription "Orders"', [], 'Shop');
  });

  it('does not claim that a disabled subscription reads from the primary', async () => {
    await subscriber.query(
      `create subscription resting connection 'user=postgres host=127.0.0.1 port=${gone} dbname=postgres' publication orders
         with (connect = false, slot_name = none)`,
      [],
      'Shop',
    );
    const { said } = await command({ redirect: true, force: true });
    await subscriber.query('drop subscription resting', [], 'Shop');
    expect(said).toMatch(/Success: resting .* was redirected; it is disabled, so its connection was not tested/);
  });

  if (major >= serversSince)
    it('redirects the foreign server that a subscription uses', async () => {
      await publisher.query("select pg_create_logical_replication_slot('orders', 'pgoutput')");
      await subscriber.query(
        `create extension postgres_fdw;
       create server shop foreign data wrapper postgres_fdw options (host '127.0.0.1', port '${gone}', dbname 'postgres');
       create user mapping for postgres server shop options (user 'postgres', password 'top secret');
       create subscription served server shop publication orders with (connect = false, slot_name = orders)`,
        [],
        'Shop',
      );
      await subscriber.query('alter subscription served enable', [], 'Shop');
      expect((await command({})).said).toMatch(/\| served +\| alpha, not the primary/);
      const mended = await command({ redirect: true, force: true });
      expect(mended.said).toContain('Success: served in Shop');
      await subscriber.query('truncate orders', [], 'Shop');
      await subscriber.query('alter subscription served refresh publication', [], 'Shop');
      await rowArrives(2);
    });

  it('one that does not answer is told, and is a failure', async () => {
    const { code, said } = await command({ subscribers: [`host=127.0.0.1 port=${gone}`] });
    expect(said).toContain(`connect to 127.0.0.1:${gone}/postgres`);
    expect(code).toBe(exitCodes.failure);
  });

  describe('with sslmode=verify-full, and certificates that name no address', () => {
    const redirect = { redirect: true, force: true };
    let standby: PostgresServer;
    let before = '';
    const conninfo = async (): Promise<string | undefined> => {
      const text = "select subconninfo from pg_subscription where subname = 'tls'";
      return (await subscriber.query<{ subconninfo: string }>(text))[0]?.subconninfo;
    };
    const removeMember = async (name: string): Promise<void> => {
      expect((await fetch(urlOf(`members/${name}`), { method: 'DELETE' })).ok).toBe(true);
    };
    const untilReceiving = (): Promise<unknown> =>
      eventually(async () => (await command({ json: true })).said.includes('"receives": true'), { what: 'a message' });

    beforeAll(async () => {
      const authority = makeAuthority(sandbox.folder, 'test');
      const { cert, key } = authority.issue('localhost', { alternatives: 'DNS:localhost' });
      const rootCert = join(subscriber.dataDir, 'root.crt');
      await writeOwned(rootCert, authority.cert);
      await writeOwned(join(publisher.dataDir, 'server.crt'), cert);
      await writeOwned(join(publisher.dataDir, 'server.key'), key);
      await chmod(join(publisher.dataDir, 'server.key'), 0o600);
      await publisher.alterSystem({ ssl: 'on' });
      await subscriber.alterSystem({ wal_retrieve_retry_interval: '100ms' });
      standby = await startStandby(sandbox, {
        name: 'standby',
        postgres: await findPostgres(major),
        upstream: publisher,
      });
      await standby.alterSystem({ ssl: 'on' });
      before = `host=localhost port=${publisher.port} user=postgres dbname=postgres sslmode=verify-full sslrootcert=${rootCert}`;
      await subscriber.query('drop subscription if exists served', [], 'Shop');
      await subscriber.query(
        `create subscription tls connection '${before}' publication orders with (copy_data = false)`,
        [],
        'Shop',
      );
      await untilReceiving();
    });

    it('changes nothing if a member is down, so that its certificate is unknown', async () => {
      const { code, said } = await command(redirect);
      expect(said).toMatch(new RegExp(`Failed: tls .*nothing was changed.*127.0.0.1:${gone}`));
      expect(code).toBe(exitCodes.failure);
      expect(await conninfo()).toBe(before);
    });

    it("changes nothing if a standby's certificate lacks its host", async () => {
      await storeMember('alpha', standby.port);
      const { code, said } = await command(redirect);
      await removeMember('alpha');
      expect(said).toMatch(/Failed: tls .*nothing was changed.*does not match host name "127.0.0.1".*connect_address/);
      expect(said).not.toContain('Success');
      expect(code).toBe(exitCodes.failure);
      expect(await conninfo()).toBe(before);
    });

    it('tests a disabled subscription and the address of --to as well', async () => {
      await subscriber.query('alter subscription tls disable', [], 'Shop');
      const { said } = await command({ ...redirect, to: `127.0.0.1:${standby.port}` });
      await subscriber.query('alter subscription tls enable', [], 'Shop');
      expect(said).toMatch(/Failed: tls .*nothing was changed/);
      expect(await conninfo()).toBe(before);
    });

    it('restores the connection of a working subscription that is not seen to receive with the new one', async () => {
      // It accepts the login, but has no such slot.
      await standby.promote();
      await rowArrives(30);
      const interruption = new AbortController();
      const ended = command({ ...redirect, to: `localhost:${standby.port}` }, interruption.signal);
      const failures = async (): Promise<number> =>
        (await subscriber.logTail(200)).split('"tls" does not exist').length - 1;
      await eventually(async () => (await failures()) >= 5, { what: 'several workers to fail' });
      interruption.abort();
      expect((await ended).said).toMatch(/Failed: tls .*former connection was restored/);
      expect(settingsOf((await conninfo())!)).toEqual(settingsOf(before));
      await rowArrives(3);
    });

    it('redirects to a host that the certificate names, and leaves no test subscription', async () => {
      await untilReceiving();
      const { code, said } = await command({ ...redirect, to: `LOCALHOST:${publisher.port}` });
      expect(said).toContain('Success: tls');
      expect(code).toBe(exitCodes.ok);
      await rowArrives(4);
      expect(await subscriber.query('select subname from pg_subscription')).toEqual([{ subname: 'tls' }]);
    });
  });
});
