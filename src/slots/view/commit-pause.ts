// Whether the restart for a file copy would stop commits for long.
//
// A restarted standby streams again only after it has replayed all its WAL since the last restartpoint. On a busy cluster that takes
// minutes. If no other standby can confirm commits meanwhile, such a restart needs an explicit `restart: allow`.

import { leaderHasNoSpare, leaderReportsStandbys, roleOnPrimary, standbysUnder } from '../../cluster/sync.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { listsStandby } from '../../domain/commit-rule.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Spares } from '../../domain/spare-standbys.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { awaitedStandbys } from './awaited-standbys.ts';
import { validAnswer } from './remote-slots.ts';
import { followsRemoteSlots, standbyClusterOf } from './standby-cluster.ts';

/** About as much as a server replays in a second. */
const shortReplayBytes = 64n * 1_024n * 1_024n;

/** Whether a file copy is known to wait for the sake of commits, because of its replay or for another standby. */
export function waitsForCommits(view: View, look: ServerLook): boolean {
  const { keys } = view.consul;
  if (keys === null || !leaderReportsStandbys(keys)) return false;
  return awaitedStandbys(view).size > 0 || wouldPauseCommits(view, look) === true;
}

/** Null = unknown, because the leader or the remote primary does not report its standbys now. */
export function wouldPauseCommits(view: View, look: ServerLook): boolean | null {
  const config = configOf(view);
  const { keys } = view.consul;
  if (config?.failoverSlots.restart !== null || keys === null || !replaysLong(look)) return false;
  const { name } = view.self;
  if (leaderName(keys) === name) return remotePrimaryNeeds(view, look);
  if (!leaderReportsStandbys(keys)) return null;
  const spares = sparesOf(view, look, keys, config);
  if (spares === null) return false;
  const hasNoSpare = leaderHasNoSpare(keys);
  // A standby has no role during a break of its stream, although commits wait for it.
  if (spares.kind === 'listed') return hasNoSpare && roleOnPrimary(keys, name) !== 'async';
  // Only the leader knows whether a standby that streams has caught up, and lags little enough.
  return spares.names.length === 0 || (hasNoSpare && !isAnotherListedInstead(keys, name));
}

/** The leader reports only known faults of a spare, so the copy asks the primary for evidence. Null = it needs none. */
export function neededSpares(view: View): Spares | null {
  const config = configOf(view);
  const { keys } = view.consul;
  const { look } = view.local;
  if (config?.failoverSlots.restart !== null || keys === null || look === null || !replaysLong(look)) return null;
  const { synchronousMode, synchronousModeStrict } = config.lead;
  // The leader then takes a stopped standby out of the list.
  const isReleased = mandateOf(view.self).runsServer && synchronousMode && !synchronousModeStrict;
  return isReleased || followsRemoteSlots(view) ? null : sparesOf(view, look, keys, config);
}

/** Who would confirm commits in place of this standby; null = they never wait for it. */
function sparesOf(view: View, look: ServerLook, keys: ClusterKeys, { lead }: DynamicConfig): Spares | null {
  const { name } = view.self;
  const tags = keys.members.get(name)?.value?.tags;
  const isCascade = (ownUpstream(view) ?? leaderName(keys)) !== leaderName(keys);
  if (isCascade || tags?.nostream === true) return null;
  const isStrict = mandateOf(view.self).runsServer && lead.synchronousMode && lead.synchronousModeStrict;
  if (!isStrict) return { kind: 'listed', ownSlot: look.settings.primarySlotName };
  if (standbyClusterOf(view) !== null || tags?.nosync === true) return null;
  return { kind: 'members', names: successorsOf(keys, name) };
}

/**
 * Whether commits on a standby cluster's remote primary may wait for this member. No other standby counts as a spare, because the
 * replication role cannot see whether a stream there confirms commits.
 */
function remotePrimaryNeeds(view: View, look: ServerLook): boolean | null {
  const answer = validAnswer(view, look);
  if (answer === null || view.failures.has('read_remote_slots')) return null;
  return listsStandby(answer.slots.synchronousStandbyNames ?? '', view.self.name);
}

function isAnotherListedInstead(keys: ClusterKeys, self: string): boolean {
  const listed = standbysUnder(keys, leaderName(keys) ?? '');
  return listed.length > 0 && !listed.includes(self);
}

function replaysLong({ redoLsn, receivedLsn, settings }: ServerLook): boolean {
  if (settings.delaysReplay === true) return true;
  return redoLsn !== undefined && receivedLsn !== null && receivedLsn - redoLsn > shortReplayBytes;
}

/** The other standbys that stream, and that `synchronous_mode` may choose. A leader of an earlier release reports nothing about spares. */
function successorsOf(keys: ClusterKeys, self: string): readonly string[] {
  const successors = [...keys.members].filter(([name, { session, value }]) => {
    if (name === self || session === null || value?.state !== 'running' || value.tags.nosync) return false;
    return value.replicationState === 'streaming' && value.extras?.upstream === leaderName(keys);
  });
  return successors.map(([name]) => name);
}
