import process from 'node:process';
import type { ClusterOptions } from '../../sandbox/cluster.ts';
import { useCluster, type ClusterUnderTest } from '../../support/cluster.ts';
import { untilLeads } from '../../support/cluster-state.ts';

/** As root most agents run today, as the server's user the packages start them; where we are not root both are the same. */
export const agentUsers = process.getuid?.() === 0 ? (['self', 'server'] as const) : (['self'] as const);

export const two = [
  { name: 'alpha', upstream: null },
  { name: 'beta', upstream: 'alpha' },
] as const;

/**
 * Servers as Debian's packages set them up, and not as our other tests do: configuration outside of the data directory, TLS with a
 * key that only a group can read.
 */
export function useInstallation(options: Omit<ClusterOptions, 'scope'>): () => ClusterUnderTest {
  return useCluster({ layout: 'debian', ...options });
}

export const logicalSlot = { type: 'logical', database: 'postgres', plugin: 'test_decoding' } as const;

/** Kills the primary, alpha, with its agent, promotes beta, and resolves to how many inserted rows the slot gives there. */
export async function rowsAfterFailover(
  cluster: ClusterUnderTest,
  slot: string,
  database = 'postgres',
): Promise<number> {
  const { server: standby } = cluster.member('beta');
  const { agent, server } = cluster.member('alpha');
  await standby.untilReplayed(server);
  await Promise.all([agent.kill(), server.kill()]);
  await standby.promote();
  await untilLeads(cluster, 'beta');
  const [row] = await standby.query<{ rows: number }>(
    `select count(*)::int as rows from pg_logical_slot_peek_changes($1, null, null) where data like '%INSERT%'`,
    [slot],
    database,
  );
  return row?.rows ?? 0;
}
