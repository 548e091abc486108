import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { type CommitRule, noRule, promiseOf } from '../domain/commit-rule.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { FoundData, ListedData, SyncState } from '../domain/lead.ts';
import type { Reason } from '../domain/reason.ts';
import { type CommitRole, confirmsCommits } from '../domain/service.ts';

type Keys = Pick<ClusterKeys, 'sync' | 'config'> | null;

/** What the key `sync` says about acknowledged commits. */
export type Synchrony =
  /** Nobody is promised to have them. */
  | { readonly kind: 'off' }
  /** The leader and each of the standbys have all of them. */
  | { readonly kind: 'listed'; readonly leader: string; readonly standbys: readonly string[] }
  /** Quorum commit: each of them is on all but `quorum` of the standbys. */
  | { readonly kind: 'quorum'; readonly leader: string; readonly standbys: readonly string[]; readonly quorum: number }
  /** The key, or a part of it, cannot be read. */
  | { readonly kind: 'unknown' };

/** Only a readable key `config` overrules the key: a last good configuration may date from before the mode was enabled. */
export function synchronyIn(keys: Keys, config: DynamicConfig | null = null): Synchrony {
  const isOff = config?.lead.synchronousMode === false && keys?.config?.value != null;
  if (isOff || keys?.sync === null) return { kind: 'off' };
  const state = syncStateIn(keys);
  if (state === null) return { kind: 'unknown' };
  const { leader, standbys, quorum = 0 } = state;
  if (leader === null) return { kind: standbys.length === 0 ? 'off' : 'unknown' };
  return quorum > 0 ? { kind: 'quorum', leader, standbys, quorum } : { kind: 'listed', leader, standbys };
}

/** The leader that wrote the key; null = none, or unknown. */
export function syncLeaderIn(keys: Keys): string | null {
  return syncStateIn(keys)?.leader ?? null;
}

/** The standbys that are known to be listed under this leader. */
export function standbysUnder(keys: Keys, leader: string | null): readonly string[] {
  const state = syncStateIn(keys);
  return leader !== null && state?.leader === leader ? state.standbys : [];
}

/** Whether the primary reports that commits wait for this standby, by a list that slotkeeper does not maintain. */
export function isListedByHand(keys: ClusterKeys, name: string): boolean {
  return confirmsCommits(roleOnPrimary(keys, name));
}

/** A leader whose poll has failed does not report its synchronous standbys, even if its server is known to run. */
export function leaderReportsStandbys(keys: ClusterKeys): boolean {
  const leader = keys.members.get(leaderName(keys) ?? '')?.value;
  return leader?.state === 'running' && leader.extras?.isUnpolled !== true;
}

/** Whether the leader reports that no standby could replace one that its commits wait for. */
export function leaderHasNoSpare(keys: ClusterKeys): boolean {
  return keys.members.get(leaderName(keys) ?? '')?.value?.extras?.hasNoSpareStandby === true;
}

/** Undefined = the standby has not caught up, does not stream from the primary, or slotkeeper maintains the list. */
export function roleOnPrimary(keys: ClusterKeys, name: string): CommitRole | undefined {
  const roles = keys.members.get(leaderName(keys) ?? '')?.value?.extras?.commitRoles;
  return roles?.get(streamSlotOf(keys, name)) ?? roles?.get(name);
}

/** The slot by which the primary knows a member's stream. A stream without a slot is known by the member's name. */
export function streamSlotOf(keys: ClusterKeys, name: string): string {
  return keys.members.get(name)?.value?.extras?.primarySlotName ?? name;
}

/** What the key is known to promise about the commits of this leader. */
export function promiseUnder(keys: Keys, leader: string | null): CommitRule {
  const state = syncStateIn(keys);
  return leader !== null && state?.leader === leader ? promiseOf(state) : noRule;
}

/** Whether the key lists this standby with the data that it has now. */
export function isSyncStandby(keys: ClusterKeys | null, name: string): boolean {
  return isListedStandby(keys, name) && knownReplaced(keys, name) === null;
}

/** The data with which the key lists this member; null = it does not say. */
export function listedDataOf(keys: Keys, name: string): ListedData | null {
  return syncStateIn(keys)?.data?.get(name) ?? null;
}

/** The identifier of a member's data, by its own key; null = unknown. */
export function dataIdIn(keys: ClusterKeys | null, name: string): string | null {
  return keys?.members.get(name)?.value?.extras?.dataId ?? null;
}

/**
 * Why the key's promise does not hold for the data that is found under this name (L9.14); null = nothing speaks against it. A
 * copy has another identifier. A snapshot of the file system has the same one, but less WAL.
 */
export function replacedBecause(keys: Keys, name: string, { id, position }: FoundData): Reason | null {
  const listed = listedDataOf(keys, name);
  if (listed === null) return null;
  if (id !== null && listed.id !== null && id !== listed.id) return { code: 'data_replaced' };
  return position !== null && position < listed.position
    ? { code: 'data_older', position, listed: listed.position }
    : null;
}

/** The same by the member's key. Its position there is older than the listed one, so only its own finding counts. */
export function knownReplaced(keys: ClusterKeys | null, name: string): Reason | null {
  const extras = keys?.members.get(name)?.value?.extras;
  const report = extras?.bid ?? extras?.candidacy;
  if (report?.unfitCode === 'data_older' && report.unfit !== null)
    return { code: 'told', as: report.unfitCode, text: report.unfit };
  return replacedBecause(keys, name, { id: dataIdIn(keys, name), position: null });
}

/** PostgreSQL compares the names of synchronous standbys without case. */
function isListedStandby(keys: Keys, name: string): boolean {
  return standbysUnder(keys, syncLeaderIn(keys)).some((standby) => standby.toLowerCase() === name.toLowerCase());
}

/** Whether the key is readable and makes exactly this promise. */
export function syncSays(keys: Keys, { leader, standbys, quorum = 0 }: SyncState): boolean {
  const state = syncStateIn(keys);
  return (
    state?.leader === leader &&
    (state.quorum ?? 0) === quorum &&
    state.standbys.toSorted().join() === standbys.toSorted().join()
  );
}

/** Whether others may rely on this member to have every acknowledged commit. */
export function mayBeReliedOn(keys: Keys, name: string): boolean {
  return synchronyIn(keys).kind === 'unknown' || syncLeaderIn(keys) === name || isListedStandby(keys, name);
}

/** Why electing this member could lose a synchronous commit; null = it could not. After quorum commit it also needs votes. */
export function mayLackCommits(keys: ClusterKeys | null, config: DynamicConfig | null, name: string): Reason | null {
  // In synchronous mode every leader writes the key. Without a list of terms, `no-record.ts` decides.
  const isDeleted =
    config?.lead.synchronousMode === true && keys?.sync === null && keys.terms?.value?.[0] !== undefined;
  const synchrony: Synchrony = isDeleted ? { kind: 'unknown' } : synchronyIn(keys, config);
  switch (synchrony.kind) {
    case 'off':
      return null;
    case 'unknown':
      // The last leader has everything that it acknowledged.
      return keys?.terms?.value?.at(-1)?.leader === name ? null : { code: 'sync_unreadable' };
    case 'quorum':
    case 'listed':
      return synchrony.leader === name || synchrony.standbys.includes(name) ? null : { code: 'not_synchronous' };
  }
}

/** The value of the key; null = it is missing, or not fully readable. */
export function syncStateIn(keys: Keys): SyncState | null {
  return keys?.sync?.problem === null ? keys.sync.value : null;
}
