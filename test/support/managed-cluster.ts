// What is waited for in a cluster that slotkeeper (`ha: manage`) or Patroni manages.

import { leaderName } from '../../src/domain/cluster.ts';
import type { SandboxCluster } from '../sandbox/cluster.ts';
import { timeoutMs } from './cluster-state.ts';
import { eventually } from './eventually.ts';

/** Resolves to the leader, once its server accepts writes and all others of `among` (default: all members) stream from it. */
export function untilWhole(cluster: SandboxCluster, among: readonly string[] = []): Promise<string> {
  const names = among.length === 0 ? [...cluster.members.keys()] : among;
  return eventually(() => leaderOfAll(cluster, names), {
    what: `one of ${names.join(', ')} to lead the others`,
    timeoutMs: 2 * timeoutMs,
  });
}

/** One check of `untilWhole`. It rejects with what is missing. */
export async function leaderOfAll(cluster: SandboxCluster, names: readonly string[]): Promise<string> {
  const leader = leaderName(await cluster.read());
  if (leader === null || !names.includes(leader)) throw new Error(`the leader is ${leader ?? 'nobody'}`);
  const { server } = cluster.member(leader);
  if (await server.isInRecovery()) throw new Error(`${leader} is not promoted yet`);
  const rows = await server.query<{ name: string }>(
    `select application_name as name from pg_stat_replication where state = 'streaming'`,
  );
  const streaming = rows.map((row) => row.name);
  const missing = names.filter((name) => name !== leader && !streaming.includes(name));
  if (missing.length > 0) throw new Error(`${missing.join(', ')} does not stream from ${leader}`);
  return leader;
}

export function membersExcept(cluster: SandboxCluster, name: string): readonly string[] {
  return [...cluster.members.keys()].filter((other) => other !== name);
}

/** Writes WAL on the leader until the standby's agent has published three positions while its server streams. */
export async function untilSeenReplaying(cluster: SandboxCluster, leader: string, standby: string): Promise<void> {
  const positions = new Set<bigint>();
  await eventually(
    async () => {
      await cluster.member(leader).server.query(`select pg_logical_emit_message(true, 'test', '')`);
      const member = (await cluster.read()).members.get(standby)?.value;
      if (member?.replicationState === 'streaming' && member.replayLsn !== null) positions.add(member.replayLsn);
      // The first may be from an earlier agent.
      return positions.size >= 3;
    },
    { what: `${standby} to replay the WAL of ${leader}`, timeoutMs, intervalMs: 250 },
  );
}

/** Resolves to the names of those who have all that the leader has acknowledged; only they are handed over to. */
export function untilStandbysAreSynchronous(cluster: SandboxCluster): Promise<readonly string[]> {
  return eventually(
    async () => {
      const { sync, leader } = await cluster.read();
      const { standbys = [] } = sync?.value?.leader === leader?.value ? (sync?.value ?? {}) : {};
      return standbys.length > 0 ? standbys : null;
    },
    { what: 'a synchronous standby', timeoutMs },
  );
}

/** Connection URL of the member whose agent answers 200 at `/primary`, as a load balancer finds it; null = none does. */
export async function primaryByRest(cluster: SandboxCluster): Promise<string | null> {
  const asked = [...cluster.members.values()].map(async ({ agent, server }) => {
    const answer = await fetch(`${agent.restUrl}/primary`, { signal: AbortSignal.timeout(1_000) });
    await answer.body?.cancel();
    if (!answer.ok) throw new Error(`${server.name} is not the primary`);
    return server.connUrl();
  });
  return Promise.any(asked).catch(() => null);
}
