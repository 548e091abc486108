import { afterAll, beforeAll, expect, test } from 'vitest';
import { stateToFollow } from '../../../src/commands/sites/other-site.ts';
import { parseLsn } from '../../../src/domain/lsn.ts';
import type { RemoteSlots, RemoteStandbyEnd } from '../../../src/domain/remote-slots.ts';
import { createManagedServer } from '../../../src/manage/postgres/managed-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { Proxy } from '../../support/proxy.ts';
import { allowed, type ManagedMember, managedMember, passwords, upstreamOf } from './managed-members.ts';
import { never, postgresUnderTest } from './servers.ts';

const [postgres] = await postgresUnderTest();

let sandbox: Sandbox;
let primary: ManagedMember;
let standby: ManagedMember;
let link: Proxy;
let systemIdentifier: string;

beforeAll(async () => {
  sandbox = await Sandbox.open();
  primary = await managedMember(sandbox, postgres!, 'primary');
  standby = await managedMember(sandbox, postgres!, 'standby');
  await primary.server.bootstrap(primary.plan(), allowed, never);
  const [row] = await primary.query<{ id: string }>('select system_identifier::text as id from pg_control_system()');
  systemIdentifier = row?.id ?? '';
  await primary.query("select pg_create_logical_replication_slot('orders', 'pgoutput')");
  await primary.query("select pg_create_physical_replication_slot('west', true)");
  await standby.server.clone(upstreamOf(primary), primary.url, never);
  await standby.server.start(standby.plan(primary), null, never);
  link = await Proxy.to({ host: '127.0.0.1', port: primary.port });
});
afterAll(async () => {
  await link.close();
  await sandbox.close();
});

const ask = (
  from: ManagedMember,
  { port = from.port, identifier = systemIdentifier, logsSnapshot = false } = {},
): Promise<RemoteSlots | RemoteStandbyEnd> => {
  const question = { source: { ...upstreamOf(from), port }, systemIdentifier: identifier, logsSnapshot };
  return standby.server.readRemoteSlots(question, never);
};

/** Of a server that answers as a primary. */
const slotsOf = (answer: RemoteSlots | RemoteStandbyEnd): RemoteSlots => {
  if ('standbyEnd' in answer) throw new Error('it answers as a standby');
  return answer;
};

test('who may stream may read the slots, again and again on one connection', async () => {
  const [orders] = await primary.query<Record<string, string>>(
    `select confirmed_flush_lsn::text as at, catalog_xmin::text as xmin from pg_replication_slots where slot_name = 'orders'`,
  );
  const read = slotsOf(await ask(primary));
  expect(read).toMatchObject({ timeline: 1, physical: new Map([['west', null]]) });
  expect(read.logical).toMatchObject([
    { name: 'orders', database: 'postgres', plugin: 'pgoutput', twoPhase: false, invalidation: null },
  ]);
  expect(String(read.logical[0]?.catalogXmin)).toBe(orders?.['xmin']);
  await ask(primary);
  const askers = await primary.query(
    `select usename as who from pg_stat_activity where application_name = 'slotkeeper' and usename = 'streamer'`,
  );
  expect(askers).toEqual([{ who: 'streamer' }]);
});

test('a standby says only how far it has WAL, and another database cluster counts for nothing', async () => {
  const [before] = await primary.query<{ end: string }>('select pg_current_wal_lsn()::text as end');
  const reached = parseLsn(before?.end ?? '')!;
  const end = async () => ({ standbyEnd: null, ...(await ask(standby, { logsSnapshot: true })) }).standbyEnd ?? 0n;
  await eventually(async () => (await end()) >= reached, { what: 'the end of its WAL' });
  await expect(ask(primary, { identifier: '7' })).rejects.toThrow(`is ${systemIdentifier}, not 7`);
});

test('demote-cluster learns whether a cluster could follow this server', async () => {
  const { replication, credentials, address } = primary.settings;
  const asker = { database: address.database, credentials: replication ?? credentials };
  const isStandby = ({ port }: { port: number }, slot: string | null, identifier: string | null = systemIdentifier) =>
    stateToFollow({ host: '127.0.0.1', port, slot }, asker, identifier, never).then((state) => state.isStandby);
  expect(await isStandby(primary, 'west')).toBe(false);
  expect(await isStandby(standby, null, null)).toBe(true);
  await expect(isStandby(primary, 'east')).rejects.toThrow('has no physical slot east');
  await expect(isStandby(primary, 'orders')).rejects.toThrow('has no physical slot orders');
  await expect(isStandby(primary, 'west', '7')).rejects.toThrow(`is ${systemIdentifier}, not 7`);
  await expect(isStandby({ port: 1 }, 'west')).rejects.toThrow('127.0.0.1:1');
});

test('a link that is cut is noticed, and used again once it is back', async () => {
  const timeouts = { ...standby.settings.timeouts, connectMs: 500, lookMs: 300 };
  const server = createManagedServer({ ...standby.settings, timeouts });
  const source = { ...upstreamOf(primary), port: link.address.port };
  const askThrough = () => server.readRemoteSlots({ source, systemIdentifier, logsSnapshot: false }, never);
  await askThrough();
  link.blackHole();
  await expect(askThrough()).rejects.toThrow(`127.0.0.1:${source.port} does not answer`);
  await link.heal();
  expect(slotsOf(await askThrough()).logical).toHaveLength(1);
});

test('a password that is refused is not told', async () => {
  const replication = { ...standby.settings.replication!, password: 'wrong-secret' };
  const server = createManagedServer({ ...standby.settings, replication });
  const question = { source: upstreamOf(primary), systemIdentifier, logsSnapshot: false };
  const why = String(await server.readRemoteSlots(question, never).catch((error: unknown) => error));
  expect(why).toContain('password authentication failed');
  for (const secret of ['wrong-secret', ...Object.values(passwords)]) expect(why).not.toContain(secret);
});
