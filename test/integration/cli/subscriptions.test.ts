import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-code.ts';
import { subscriptions, type SubscriptionsOptions } from '../../../src/cli/clients/subscriptions.ts';
import type { Terminal } from '../../../src/cli/terminal/terminal.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { freePort } from '../../sandbox/ports.ts';
import { startPrimary, type PostgresServer } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { postgresMajors } from '../../support/majors.ts';
import { consulForTest, type ConsulForTest } from '../../support/servers.ts';
import { aMember } from '../../support/turns.ts';

const never = new AbortController().signal;
/** From here on a subscription can use a foreign server. */
const serversSince = 19;

describe.each(postgresMajors())('slotkeeper subscriptions, PostgreSQL %i', (major) => {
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
    const store = async (path: string, value: string): Promise<void> => {
      const url = `http://${place.address.host}:${place.address.port}/v1/kv/${place.prefix}/${scope}/${path}`;
      expect((await fetch(url, { method: 'PUT', body: value })).ok).toBe(true);
    };
    const at = (port: number) => ({ connUrl: `postgres://127.0.0.1:${port}/postgres` });
    await store('members/alpha', encodeMember({ ...aMember('alpha'), ...at(gone) }));
    await store('members/beta', encodeMember({ ...aMember('beta'), ...at(publisher.port) }));
    await store('leader', 'beta');
    await publisher.query('create table orders (id int primary key); create publication orders for table orders');
    await subscriber.query('create database "Shop"');
    await subscriber.query('create table orders (id int primary key)', [], 'Shop');
  });
  afterAll(() => sandbox.close());

  async function command(more: Partial<SubscriptionsOptions>): Promise<{ code: number; said: string }> {
    const said: string[] = [];
    const say = (line: string): void => void said.push(line);
    const env = { PGPASSWORD: subscriber.password, PGUSER: 'postgres' };
    const terminal: Terminal = {
      ...{ out: say, err: say, columns: null, colour: false, env, onHangup: () => undefined, stop: never },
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
});
