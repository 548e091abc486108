// What a cluster holds at one moment.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { SandboxCluster, SandboxMember } from '../../sandbox/cluster.ts';
import { helpersOf, memoryOfAllMiB } from '../../support/figures/usage.ts';

interface Gauge {
  readonly title: string;
  /** The rise that does not count as growth. */
  readonly tolerance: number;
}

/** PSS gets more room than anonymous memory, because it also rises when an unrelated Node.js process ends. A WAL segment has 16 MiB. */
export const memberGauges = {
  agentPss: { title: 'agent, PSS in MiB', tolerance: 10 },
  agentAnonymous: { title: 'agent, anonymous memory in MiB', tolerance: 4 },
  agentDescriptors: { title: 'agent, open descriptors', tolerance: 2 },
  helpersPss: { title: 'helpers, PSS in MiB', tolerance: 10 },
  helpersAnonymous: { title: 'helpers, anonymous memory in MiB', tolerance: 2 },
  helpersDescriptors: { title: 'helpers, open descriptors', tolerance: 0 },
  connections: { title: "agents' connections to the server", tolerance: 1 },
  stateBytes: { title: 'state files, bytes', tolerance: 512 },
  wal: { title: '`pg_wal`, MiB', tolerance: 32 },
  retainedWal: { title: 'WAL retained by slots, MiB', tolerance: 32 },
} as const satisfies Record<string, Gauge>;

export const consulGauges = {
  keys: { title: 'keys', tolerance: 0 },
  keyBytes: { title: 'bytes in keys, without `slot_history`', tolerance: 512 },
  sessions: { title: 'sessions', tolerance: 0 },
} as const satisfies Record<string, Gauge>;

export type MemberSample = Readonly<Record<keyof typeof memberGauges, number>>;

export interface SoakSample {
  readonly members: Readonly<Record<string, MemberSample>>;
  readonly consul: Readonly<Record<keyof typeof consulGauges, number>>;
  /** It records every dropped slot, so it is meant to grow until it is full. */
  readonly slotHistory: { readonly entries: number; readonly bytes: number };
}

/** Throws if an agent has ended. */
export async function sampleOf(cluster: SandboxCluster): Promise<SoakSample> {
  const members: Record<string, MemberSample> = {};
  for (const member of cluster.members.values()) members[member.name] = await sampleMember(member);
  const list = async <Item>(path: string): Promise<Item[]> =>
    JSON.parse(await cluster.consul.request('GET', path)) as Item[];
  const keys = await list<{ Key: string; Value: string | null }>('/v1/kv/?recurse');
  const values = keys.map(({ Value }) => Buffer.from(Value ?? '', 'base64'));
  const history = values[keys.findIndex(({ Key }) => Key.endsWith('/slot_history'))];
  const bytes = history?.length ?? 0;
  return {
    members,
    consul: {
      keys: keys.length,
      keyBytes: sum(values.map(({ length }) => length)) - bytes,
      sessions: (await list('/v1/session/list')).length,
    },
    slotHistory: { entries: (JSON.parse(history?.toString() ?? '[]') as unknown[]).length, bytes },
  };
}

async function sampleMember({ name, agent, server }: SandboxMember): Promise<MemberSample> {
  const { pid, running } = agent.process();
  if (!running) throw new Error(`the agent of ${name} has ended:\n${await agent.process().logTail()}`);
  const helpers = await helpersOf(pid, await server.postmasterPid());
  const [onServer] = await server.query<Pick<MemberSample, 'connections' | 'wal' | 'retainedWal'>>(
    `SELECT (SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'slotkeeper%')::int AS connections,
            (SELECT sum(size) / 2 ^ 20 FROM pg_ls_waldir())::float8 AS wal,
            (SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
                     - min(restart_lsn)) / 2 ^ 20 FROM pg_replication_slots)::float8 AS "retainedWal"`,
  );
  return {
    agentPss: memoryOfAllMiB([pid], 'Pss'),
    agentAnonymous: memoryOfAllMiB([pid], 'Anonymous'),
    agentDescriptors: await descriptorsOf([pid]),
    helpersPss: memoryOfAllMiB(helpers, 'Pss'),
    helpersAnonymous: memoryOfAllMiB(helpers, 'Anonymous'),
    helpersDescriptors: await descriptorsOf(helpers),
    stateBytes: await stateBytesIn(server.dataDir),
    ...onServer!,
  };
}

async function descriptorsOf(pids: readonly number[]): Promise<number> {
  return sum(await Promise.all(pids.map(async (pid) => (await readdir(`/proc/${pid}/fd`)).length)));
}

async function stateBytesIn(dataDir: string): Promise<number> {
  const names = (await readdir(dataDir)).filter((name) => /slotkeeper|^patroni\./.test(name));
  return sum(await Promise.all(names.map(async (name) => (await stat(join(dataDir, name))).size)));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
