import type { ClusterKeys } from '../domain/cluster.ts';
import { type CommitRule, noRule, promiseOf } from '../domain/commit-rule.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { SyncState } from '../domain/lead.ts';
import type { Reason } from '../domain/reason.ts';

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
  const state = stateIn(keys);
  if (state === null) return { kind: 'unknown' };
  const { leader, standbys, quorum = 0 } = state;
  if (leader === null) return { kind: standbys.length === 0 ? 'off' : 'unknown' };
  return quorum > 0 ? { kind: 'quorum', leader, standbys, quorum } : { kind: 'listed', leader, standbys };
}

/** The leader that wrote the key; null = none, or unknown. */
export function syncLeaderIn(keys: Keys): string | null {
  return stateIn(keys)?.leader ?? null;
}

/** The standbys that are known to be listed under this leader. */
export function standbysUnder(keys: Keys, leader: string | null): readonly string[] {
  const state = stateIn(keys);
  return leader !== null && state?.leader === leader ? state.standbys : [];
}

/** What the key is known to promise about the commits of this leader. */
export function promiseUnder(keys: Keys, leader: string | null): CommitRule {
  const state = stateIn(keys);
  return leader !== null && state?.leader === leader ? promiseOf(state) : noRule;
}

/** PostgreSQL compares the names of synchronous standbys without case. */
export function isSyncStandby(keys: Keys, name: string): boolean {
  return standbysUnder(keys, syncLeaderIn(keys)).some((standby) => standby.toLowerCase() === name.toLowerCase());
}

/** Whether the key is readable and has exactly this value. */
export function syncSays(keys: Keys, { leader, standbys, quorum = 0 }: SyncState): boolean {
  const state = stateIn(keys);
  return (
    state?.leader === leader &&
    (state.quorum ?? 0) === quorum &&
    state.standbys.toSorted().join() === standbys.toSorted().join()
  );
}

/** Whether others may rely on this member to have every acknowledged commit. */
export function mayBeReliedOn(keys: Keys, name: string): boolean {
  return synchronyIn(keys).kind === 'unknown' || syncLeaderIn(keys) === name || isSyncStandby(keys, name);
}

/** Why electing this member could lose a synchronous commit; null = it could not. After quorum commit it also needs votes. */
export function mayLackCommits(keys: ClusterKeys | null, config: DynamicConfig | null, name: string): Reason | null {
  // In synchronous mode every leader writes the key. If the list of terms is gone as well, Consul has lost everything.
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

function stateIn(keys: Keys): SyncState | null {
  return keys?.sync?.problem === null ? keys.sync.value : null;
}
