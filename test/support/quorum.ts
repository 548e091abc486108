import { parseCommitRule } from '../../src/domain/commit-rule.ts';
import type { SandboxCluster } from '../sandbox/cluster.ts';
import { timeoutMs } from './cluster-state.ts';
import { eventually } from './eventually.ts';

/** Resolves to the standbys, once both the key `sync` and the leader's server require `count` out of `total`. */
export function untilQuorum(cluster: SandboxCluster, count: number, total: number): Promise<readonly string[]> {
  return eventually(
    async () => {
      const keys = await cluster.read();
      const { leader, standbys = [], quorum = 0 } = keys.sync?.value ?? {};
      if (leader == null || leader !== keys.leader?.value) throw new Error('the leader has not written the key sync');
      const [row] = await cluster
        .member(leader)
        .server.query<{ names: string }>(`select current_setting('synchronous_standby_names') as names`);
      const rule = parseCommitRule(row?.names ?? '');
      const isInForce = rule.count === count && rule.names.join() === standbys.toSorted().join();
      if (isInForce && standbys.length === total && quorum === total - count) return standbys;
      throw new Error(`the key is ${JSON.stringify(keys.sync?.value)}, the setting '${row?.names ?? ''}'`);
    },
    { what: `commits to wait for ${count} of ${total} standbys`, timeoutMs, intervalMs: 100 },
  );
}
