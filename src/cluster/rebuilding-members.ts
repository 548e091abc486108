import { leaderName, type ClusterKeys, type Key, type Member } from '../domain/cluster.ts';
import type { Progress } from '../domain/progress.ts';

/** Patroni's states of a server whose data is being created, cloned, restored or rewound. */
const rebuildingStates: readonly string[] = ['initializing new cluster', 'creating replica', 'running pg_rewind'];

/** Whether a live agent is replacing the member's data. That is planned work, and a restart would undo it. */
export function isRebuilding(key: Pick<Key<Member>, 'session' | 'value'> | undefined): boolean {
  return key?.session != null && rebuildingStates.includes(key.value?.state ?? '');
}

export interface MemberProgress extends Progress {
  readonly member: string;
  /** When it was measured. Present where the key can outlive its writer by a long time. */
  readonly atWallMs?: number;
}

/** The long operations that run in the cluster, sorted by member. */
export function progressInCluster(keys: ClusterKeys): readonly MemberProgress[] {
  const ofAgents = [...keys.members].flatMap(([member, { session, value }]) => {
    const progress = value?.extras?.progress;
    return session === null || progress === undefined ? [] : [{ ...progress, member }];
  });
  const leader = leaderName(keys);
  const upgrade = keys.upgradeProgress;
  const isUpgrading = leader !== null && upgrade?.value != null && upgrade.session === keys.leader?.session;
  const all = isUpgrading ? [...ofAgents, { ...upgrade.value, member: leader }] : ofAgents;
  return all.sort((a, b) => (a.member < b.member ? -1 : 1));
}
