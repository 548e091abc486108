// A primary and one standby whose logical slots are kept by slotkeeper, by Patroni or by PostgreSQL itself.

import { type SandboxCluster, type SandboxMember, startCluster } from '../sandbox/cluster.ts';
import { findPostgres } from '../sandbox/locate.ts';
import type { Setting } from '../sandbox/postgres-options.ts';
import { type PostgresServer, startPrimary } from '../sandbox/postgres-server.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { eventually } from '../support/eventually.ts';
import { withClient } from '../support/network/sql.ts';
import { patroniOf, writeCommonFile } from '../support/patroni/agent.ts';
import { fetchPatroni } from '../support/patroni/fetch.ts';
import { startSyncingStandby } from './native.ts';

/** `program` is the agent's `bin.js`. `ha` is `manage` by default. */
export type Keeper =
  | { readonly kind: 'slotkeeper'; readonly program: string; readonly ha?: 'observe' | 'manage' }
  | { readonly kind: 'patroni' }
  | { readonly kind: 'native' };

export interface PairOptions {
  readonly major: number;
  readonly keeper: Keeper;
  readonly maxReplicationSlots: number;
  /** By default the sandbox's, or the manager's. */
  readonly maxWalSenders?: number;
  /** Further settings of both servers. */
  readonly settings?: Readonly<Record<string, Setting>>;
  readonly synchronous: boolean;
  /** Further top-level settings of the cluster's configuration. */
  readonly dcs: Readonly<Record<string, unknown>>;
  /** Runs on the primary before the standby is cloned. */
  readonly prepare: (primary: PostgresServer) => Promise<void>;
}

export interface Pair {
  readonly primary: PostgresServer;
  readonly standby: PostgresServer;
  /** Null for native synchronization, which has no agent and no Consul. */
  readonly managed: {
    readonly cluster: SandboxCluster;
    readonly members: readonly [SandboxMember, SandboxMember];
    readonly leaderPid: number;
    readonly standbyPid: number;
  } | null;
  /** Has the keeper copy the slots of `createSlots`. */
  protect(slots: readonly PlacedSlot[]): Promise<void>;
  /** Adds a protected pgoutput slot in the keeper's usual way. An agent creates it later. */
  addSlot(name: string, database: string): Promise<void>;
}

export type PlacedSlot = readonly [name: string, database: string];

export function startPair(sandbox: Sandbox, options: PairOptions): Promise<Pair> {
  const { keeper } = options;
  if (keeper.kind === 'native') return startNative(sandbox, options);
  return keeper.kind === 'slotkeeper' && keeper.ha === 'observe'
    ? startObserved(sandbox, options, keeper.program)
    : startManaged(sandbox, options);
}

function limitsOf({ maxReplicationSlots, maxWalSenders }: PairOptions): Readonly<Record<string, Setting>> {
  return {
    max_replication_slots: maxReplicationSlots,
    ...(maxWalSenders === undefined ? {} : { max_wal_senders: maxWalSenders }),
  };
}

/** Until the first declaration, Patroni would drop the slots and slotkeeper would copy them. */
const beforeDeclarations = { ignore_slots: [{ plugin: 'pgoutput' }] };

async function startObserved(sandbox: Sandbox, options: PairOptions, program: string): Promise<Pair> {
  const cluster = await startCluster(sandbox, {
    scope: 'scale',
    major: options.major,
    settings: { ...limitsOf(options), ...options.settings },
    members: [
      { name: 'node1', upstream: null },
      { name: 'node2', upstream: 'node1' },
    ],
  });
  const [primary, standby] = [cluster.member('node1'), cluster.member('node2')];
  await options.prepare(primary.server);
  if (options.synchronous) await primary.server.alterSystem({ synchronous_standby_names: standby.name });
  const config = { ...options.dcs, slots: { node1: { type: 'physical' }, node2: { type: 'physical' } } };
  await cluster.configure({ ...config, ...beforeDeclarations });
  for (const { agent } of [primary, standby]) await agent.start(program);
  await untilAnswers(primary, 'primary');
  await untilAnswers(standby, 'replica');
  const [leaderPid, standbyPid] = [primary.agent.process().pid, standby.agent.process().pid];
  return declaringPair({ cluster, members: [primary, standby], leaderPid, standbyPid }, config, config.slots);
}

async function untilAnswers({ name, agent }: SandboxMember, route: 'primary' | 'replica'): Promise<void> {
  await eventually(async () => (await fetch(`${agent.restUrl}/${route}`)).ok, {
    what: `${name} to run`,
    timeoutMs: 240_000,
  });
}

function declaringPair(managed: NonNullable<Pair['managed']>, config: object, physical: object = {}): Pair {
  const slots: Record<string, unknown> = { ...physical };
  const declare = (added: readonly PlacedSlot[]): Promise<void> => {
    for (const [name, database] of added) slots[name] = { type: 'logical', database, plugin: 'pgoutput' };
    return managed.cluster.configure({ ...config, slots });
  };
  return {
    primary: managed.members[0].server,
    standby: managed.members[1].server,
    managed,
    protect: declare,
    addSlot: (name, database) => declare([[name, database]]),
  };
}

async function startManaged(sandbox: Sandbox, options: PairOptions): Promise<Pair> {
  const { major, keeper } = options;
  const config = {
    ...options.dcs,
    synchronous_mode: options.synchronous,
    postgresql: { parameters: { ...limitsOf(options), wal_level: 'logical' } },
  };
  const cluster = await startCluster(sandbox, {
    ...{ scope: 'scale', ha: 'manage', major },
    settings: options.settings ?? {},
    dynamicConfig: { ...config, ...beforeDeclarations },
    agentUser: keeper.kind === 'patroni' ? 'server' : 'self',
    members: ['node1', 'node2'].map((name) => ({ name, upstream: null })),
  });
  const [primary, standby] = [cluster.member('node1'), cluster.member('node2')];
  const start = async (member: SandboxMember): Promise<number> => {
    await writeCommonFile(member);
    const patroni = keeper.kind === 'patroni' ? patroniOf(sandbox, await fetchPatroni(), member) : null;
    await (keeper.kind === 'slotkeeper' ? member.agent.start(keeper.program) : patroni?.start());
    await untilAnswers(member, member === primary ? 'primary' : 'replica');
    return patroni?.pid() ?? member.agent.process().pid;
  };
  const leaderPid = await start(primary);
  await options.prepare(primary.server);
  const standbyPid = await start(standby);
  return declaringPair({ cluster, members: [primary, standby], leaderPid, standbyPid }, config);
}

async function startNative(sandbox: Sandbox, options: PairOptions): Promise<Pair> {
  const postgres = await findPostgres(options.major, sandbox.progress);
  const common = { postgres, settings: { ...limitsOf(options), ...options.settings } };
  const primary = await startPrimary(sandbox, { name: 'node1', ...common });
  await options.prepare(primary);
  const standby = await startSyncingStandby(sandbox, { name: 'node2', upstream: primary, ...common });
  await primary.alterSystem({
    synchronized_standby_slots: standby.slotName,
    synchronous_standby_names: options.synchronous ? standby.name : null,
  });
  return {
    primary,
    standby,
    managed: null,
    protect: async (slots) => {
      for (const [database, names] of byDatabase(slots)) {
        await withClient({ connectionString: `${primary.connUrl(database)}?replication=database` }, async (client) => {
          for (const name of names)
            await client.query(`ALTER_REPLICATION_SLOT ${client.escapeIdentifier(name)} (FAILOVER)`);
        });
      }
    },
    addSlot: async (name, database) => {
      const create = "SELECT pg_create_logical_replication_slot($1, 'pgoutput', failover => true)";
      await primary.query(create, [name], database);
    },
  };
}

/**
 * Creates slots that nobody protects yet. Each database's first slot is copied, because every pg_create_logical_replication_slot
 * writes a WAL record that all earlier slots must process: the work would grow with the square of their number.
 */
export async function createSlots({ primary }: Pair, slots: readonly PlacedSlot[]): Promise<void> {
  for (const [database, [first, ...others]] of byDatabase(slots)) {
    await primary.withClient(async (client) => {
      await client.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [first]);
      await client.query('SELECT pg_copy_logical_replication_slot($1, name) FROM unnest($2::text[]) name', [
        first,
        others,
      ]);
    }, database);
  }
}

function byDatabase(slots: readonly PlacedSlot[]): ReadonlyMap<string, readonly string[]> {
  const names = new Map<string, string[]>();
  for (const [name, database] of slots) names.set(database, [...(names.get(database) ?? []), name]);
  return names;
}

export async function untilSynchronous({ primary }: Pair, timeoutMs: number): Promise<void> {
  const synchronous = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'";
  await eventually(async () => (await primary.query(synchronous)).length > 0, {
    what: 'a synchronous standby',
    timeoutMs,
    intervalMs: 200,
  });
}
