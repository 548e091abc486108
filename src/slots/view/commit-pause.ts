// Whether the restart for a file copy would stop commits for long.
//
// A restarted standby streams again only after it has replayed the WAL since its last restartpoint. On a busy cluster that takes
// minutes. If no other standby can confirm commits meanwhile, such a restart needs an explicit `restart: allow`.

import { isListedByHand, isSyncStandby } from '../../cluster/sync.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { ServerLook } from '../../domain/server.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** About as much as a server replays in a second. */
const shortReplayBytes = 64n * 1_024n * 1_024n;

export function wouldPauseCommits(view: View, { redoLsn, replayedLsn }: ServerLook): boolean {
  const config = configOf(view);
  const { keys } = view.consul;
  if (config?.failoverSlots.restart !== null || keys === null) return false;
  if (redoLsn === undefined || replayedLsn === null || replayedLsn - redoLsn <= shortReplayBytes) return false;
  return isIrreplaceable(keys, config, view.self.name);
}

function isIrreplaceable(keys: ClusterKeys, { lead }: DynamicConfig, self: string): boolean {
  const leader = leaderName(keys);
  if (isListedByHand(keys, self)) return keys.members.get(leader ?? '')?.value?.extras?.hasNoSpareStandby === true;
  const others = [...keys.members].filter(([name]) => name !== self && name !== leader);
  const hasSuccessor = others.some(([, { value }]) => value?.tags.nosync !== true);
  return lead.synchronousModeStrict && isSyncStandby(keys, self) && !hasSuccessor;
}
