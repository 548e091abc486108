import { afterAll, beforeAll, beforeEach, expect, onTestFailed } from 'vitest';
import type { ClusterSummary } from '../../../src/commands/status/cluster-summary.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../eventually.ts';
import { bootHosts, type Host, patiently, thisMachine } from './hosts.ts';
import { installPostgres } from './postgres.ts';
import { managementToken, startConsulOn, startReplication } from './replication.ts';

/** Booted hosts with Debian's cluster 15/main and plain replication from the first. The Consul server has a host of its own. */
export interface Site {
  readonly sandbox: Sandbox;
  readonly members: readonly [Host, ...Host[]];
}

export const debianUnit = 'postgresql@15-main';
export const startConf = '/etc/postgresql/15/main/start.conf';

/** One site for the tests of a file. Its table `orders` is published, and root may log in by the socket. */
export function useSite(...names: readonly string[]): () => Site {
  return useSiteWith({ major: 15, acl: 'none' }, ...names);
}

export interface SiteOptions {
  readonly major: number;
  /** `deny`: Consul allows nothing without a token. */
  readonly acl: 'none' | 'deny';
}

export function useSiteWith({ major, acl }: SiteOptions, ...names: readonly string[]): () => Site {
  let sandbox: Sandbox;
  let site: Site;
  beforeAll(async () => {
    sandbox = await Sandbox.open();
    const hosts = await bootHosts(sandbox, thisMachine, 'consul', ...names);
    const [, primary, ...standbys] = hosts;
    if (primary === undefined) throw new Error('a site needs a member');
    site = { sandbox, members: [primary, ...standbys] };
    await startConsulOn(hosts, acl);
    for (const host of site.members) {
      await installPostgres(host, major);
      await host.set(`pg_createcluster ${major} main -o ssl=off -- --no-sync && systemctl daemon-reload`);
    }
    await startReplication(site.members, major);
    await sql(primary, 'create role root superuser login; create table orders (id int primary key)');
    await sql(primary, 'alter publication orders add table orders');
    for (const { name, set } of site.members)
      await eventually(() => set(`consul kv put ${acl === 'deny' ? `-token=${managementToken} ` : ''}ready yes`), {
        what: `Consul on ${name}`,
        ...patiently,
      });
  });
  beforeEach(() =>
    onTestFailed(async () => {
      for (const { name, set } of site.members)
        console.error(`${name}:\n${await set('journalctl --lines=40 --unit=slotkeeper').catch(String)}`);
    }),
  );
  afterAll(() => sandbox.close());
  return () => site;
}

export async function aptInstall({ set }: Host, deb: Buffer): Promise<void> {
  await set('cat > /tmp/slotkeeper.deb && apt-get install --yes --no-install-recommends /tmp/slotkeeper.deb', deb);
}

/**
 * The lease must outlast the start of an agent on a loaded machine. A leader keeps the `ttl` with which it took the key, so this
 * belongs into `bootstrap.dcs` of the agents' files.
 */
export const longLease = { ttl: 90 };

export async function expectLongLease({ set }: Host): Promise<void> {
  const terms = JSON.parse(await set('consul kv get service/shop/slotkeeper/lease')) as { readonly short_ms?: number };
  expect(terms.short_ms, 'the short lease').toBeGreaterThan(30_000);
}

/** `also`: further options of `edit-config`. */
export async function declareOrders({ set }: Host, also = ''): Promise<void> {
  await eventually(() => set('slotkeeper list | grep Leader'), { what: 'a leader', ...patiently });
  const slot = '{type: logical, database: shop, plugin: pgoutput, publications: [orders]}';
  await eventually(() => set(`slotkeeper edit-config --force --set 'slots.orders=${slot}' ${also}`), {
    what: 'the slot to be declared',
    ...patiently,
  });
}

export async function sql({ set }: Host, statement: string): Promise<string> {
  return (
    await set('cd / && runuser -u postgres -- psql --host=/run/postgresql -qAt --set=ON_ERROR_STOP=1 shop', statement)
  ).trim();
}

export async function propertyOf({ set }: Host, unit: string, property: string): Promise<string> {
  return (await set(`systemctl show --value --property=${property} ${unit}`)).trim();
}

export function agentPid(host: Host): Promise<string> {
  return propertyOf(host, 'slotkeeper', 'MainPID');
}

export async function postmasterPid({ set }: Host, major = 15): Promise<string> {
  return (await set(`head -1 /var/lib/postgresql/${major}/main/postmaster.pid`)).trim();
}

/** Waits until another agent than `former` has started, and has reported its first view of the cluster. */
export async function untilAgentReplaced(host: Host, former: string): Promise<void> {
  await eventually(
    async () =>
      ![former, '0'].includes(await agentPid(host)) &&
      (await propertyOf(host, 'slotkeeper', 'StatusText')).includes('in shop'),
    { what: `a new agent on ${host.name}`, ...patiently },
  );
}

export async function untilNoUnitHasFailed({ name, set }: Host): Promise<void> {
  await eventually(
    () => set("! systemctl --failed --plain --no-legend | grep -E 'postgresql|slotkeeper'").then(() => true),
    {
      what: `no failed unit on ${name}`,
      ...patiently,
    },
  );
}

/** Waits until one member leads, the others stream and have the slot ready, and one could take over. Resolves to the leader. */
export function untilProtected({ members }: Site): Promise<Host> {
  const json = async <T>(command: string): Promise<T> => JSON.parse(await members[0].set(command)) as T;
  const role = `select case when not pg_is_in_recovery() then 'primary' else (select status from pg_stat_wal_receiver) end
    from pg_replication_slots where slot_name = 'orders'`;
  return eventually(
    async () => {
      // The servers first: asking them is cheap, and Consul's keys can be older than a reboot.
      const roles = await Promise.all(members.map((host) => sql(host, role)));
      const primary = members[roles.indexOf('primary')];
      if (primary === undefined || roles.filter((it) => it === 'streaming').length < members.length - 1)
        throw new Error(`the servers with the slot are: ${roles.join()}`);
      const slots = await json<readonly Readonly<Record<string, unknown>>[]>('slotkeeper slots --format json');
      const ready = slots.filter((row) => row['Slot'] === 'orders' && row['Verdict'] === 'ready');
      if (ready.length < members.length - 1) throw new Error(JSON.stringify(slots));
      const listed = await json<ClusterSummary>('slotkeeper list --json');
      const leader = listed.members.find((member) => member.role === 'leader');
      if (leader?.name !== primary.name || listed.health === 'critical') throw new Error(JSON.stringify(listed));
      return primary;
    },
    { what: 'a leader, and a ready slot on every standby', ...patiently, intervalMs: 2_000 },
  );
}
