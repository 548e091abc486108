// Whether the restart for a file copy would stop commits for long.
//
// A restarted standby streams again only after it has replayed all its WAL since the last restartpoint. On a busy cluster that takes
// minutes. If no other standby can confirm commits meanwhile, such a restart needs an explicit `restart: allow`.

import { leaderReportsStandbys, roleOnPrimary } from '../../cluster/sync.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { standbyClusterOf } from './standby-cluster.ts';

/** About as much as a server replays in a second. */
const shortReplayBytes = 64n * 1_024n * 1_024n;

/** Null = unknown, because the leader does not report its standbys now. */
export function wouldPauseCommits(view: View, look: ServerLook): boolean | null {
  const config = configOf(view);
  const { keys } = view.consul;
  if (config?.failoverSlots.restart !== null || keys === null || !replaysLong(look)) return false;
  if (!leaderReportsStandbys(keys)) return null;
  const leaderKey = keys.members.get(leaderName(keys) ?? '')?.value;
  const { name } = view.self;
  const tags = keys.members.get(name)?.value?.tags;
  if (tags?.nostream === true || (ownUpstream(view) ?? leaderName(keys)) !== leaderName(keys)) return false;
  // A standby has no role during a break of its stream, although commits wait for it.
  if (leaderKey?.extras?.hasNoSpareStandby === true) return roleOnPrimary(keys, name) !== 'async';
  const { synchronousMode, synchronousModeStrict } = config.lead;
  const isStrict = mandateOf(view.self).runsServer && synchronousMode && synchronousModeStrict;
  return isStrict && standbyClusterOf(view) === null && tags?.nosync !== true && !hasSuccessor(keys, name);
}

function replaysLong({ redoLsn, receivedLsn, settings }: ServerLook): boolean {
  if (settings.delaysReplay === true) return true;
  return redoLsn !== undefined && receivedLsn !== null && receivedLsn - redoLsn > shortReplayBytes;
}

/** Whether `synchronous_mode` could choose another standby at once. */
function hasSuccessor(keys: ClusterKeys, self: string): boolean {
  return [...keys.members].some(([name, { session, value }]) => {
    if (name === self || session === null || value?.state !== 'running' || value.tags.nosync) return false;
    return value.replicationState === 'streaming' && value.extras?.upstream === leaderName(keys);
  });
}
