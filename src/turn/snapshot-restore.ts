import { traitsOf } from '../domain/action-table.ts';
import type { ActionKind } from '../domain/action.ts';
import type { ClusterKeys, Key, KeyStamp, Member } from '../domain/cluster.ts';
import type { Restored, View } from './view.ts';

/**
 * `consul snapshot restore` brings old keys and locks back. What the cluster has done since then counts. So each member keeps the
 * newest value that it has read, and the leader writes it again. A write gets a higher index than every earlier read. So a
 * changed key whose index is not above the last read's was restored, not written.
 *
 * Until a leader does so, any member writes back what it remembers (`write-back.ts`). It may have missed the last changes, so such
 * a key carries the index that its value first had. A member that knows a later value keeps it, and writes that back in turn.
 */

/** The keys whose newest value counts even after a restore. */
const outliving = ['config', 'status', 'history', 'slotHistory', 'failover', 'sync', 'failsafe', 'terms'] as const;

type Outliving = (typeof outliving)[number];

/** Keys that still count if the restore removed them: without them, more would be allowed than before. */
const missed: ReadonlySet<Outliving> = new Set(['sync', 'terms', 'failsafe']);

/** Whether Consul has an older value of this key than the view. */
export function isOutdated({ memory: { restored } }: View, name: Outliving): boolean {
  return restored?.versions.has(name) === true;
}

/** Whether the leader must write this key even if the value is right. Until then, a member may write back another one. */
export function needsRewrite(view: View, name: Outliving): boolean {
  return isOutdated(view, name) || isWrittenBack(view.consul.keys?.[name] ?? null);
}

export function isWrittenBack(key: KeyStamp | null): boolean {
  return key?.origin !== undefined;
}

/** The index at which the key's value was first written; 0 = the key is missing. */
export function originOf(key: KeyStamp | null): number {
  return key?.origin ?? versionOf(key);
}

/** Whether the keys show a restore after which no leader has written them yet. */
export function hasWrittenBack(keys: ClusterKeys): boolean {
  return isWrittenBack(keys.lease) || outliving.some((name) => isWrittenBack(keys[name]));
}

/** The keys as the agent uses them, and what a restore has left in Consul instead; null = there was no restore. */
export function afterRestore(
  { consul: { keys: before }, memory: { restored: last }, self, nowMs }: View,
  read: ClusterKeys,
): { readonly keys: ClusterKeys; readonly restored: Restored | null } {
  if (before === null && hasWrittenBack(read)) return withoutOldLock(read, false, { atMs: nowMs, versions: new Map() });
  if (before === null || !isSameStore(before, read)) return { keys: read, restored: null };
  const isChanged = (was: KeyStamp | null, is: KeyStamp | null): boolean => versionOf(was) !== versionOf(is);
  const membersOf = (name: string): Key<Member> | null => before.members.get(name) ?? null;
  const isBack = (was: KeyStamp | null, is: KeyStamp | null): boolean => is !== null && versionOf(is) < versionOf(was);
  // Another member may have written a key back before this one could see it go back.
  const isHidden = (name: Outliving): boolean =>
    isWrittenBack(read[name]) && isChanged(before[name], read[name]) && last?.versions.has(name) !== true;
  const isNew =
    isBack(before.leader, read.leader) ||
    outliving.some((name) => isBack(before[name], read[name]) || isHidden(name)) ||
    [...read.members].some(([name, key]) => isBack(membersOf(name), key));
  if (!isNew && last === null) return { keys: read, restored: null };
  // The read that shows the restore also shows keys that had been deleted since the snapshot.
  const isOld = (was: KeyStamp | null, is: KeyStamp | null): boolean =>
    isNew && is !== null && isChanged(was, is) && is.modifyIndex <= before.index;

  const versions = new Map<string, number>();
  const isOutdatedNow = (name: string, was: KeyStamp | null, is: KeyStamp | null, isMissed = false): boolean => {
    const known = last?.versions.get(name) ?? originOf(was);
    const isKept = !isChanged(was, is) && last?.versions.has(name) === true;
    const isBehind = isWrittenBack(is) && originOf(is) < known;
    const isOutdated = isKept || isBehind || isOld(was, is) || (isNew && isMissed && is === null && was !== null);
    if (isOutdated) versions.set(name, known);
    return isOutdated;
  };
  const keys: Record<string, unknown> = { ...read };
  for (const name of outliving) {
    const [was, is] = [before[name], read[name]];
    // Without an earlier value, the restored configuration is better than none.
    if (name === 'config' && was?.value == null) continue;
    if (!isOutdatedNow(name, was, is, missed.has(name))) continue;
    keys[name] = { ...(is ?? absent), value: was?.value ?? null, problem: was?.problem ?? null };
    if (name === 'config') keys['configText'] = before.configText;
  }
  const members = new Map(read.members);
  for (const [name, is] of read.members) {
    const was = membersOf(name);
    // This member writes its own key again by itself.
    if (name === self.name || !isOutdatedNow(`/${name}`, was, is)) continue;
    members.set(name, { ...is, value: was?.value ?? null, problem: was?.problem ?? null });
  }
  const isLockBack =
    isOld(before.leader, read.leader) || (last?.lock != null && !isChanged(before.leader, read.leader));
  const atMs = isNew || last === null ? nowMs : last.atMs;
  // Safe: each name has a value of its own type, from an earlier read.
  return withoutOldLock({ ...(keys as unknown as ClusterKeys), members }, isLockBack, { atMs, versions });
}

/** A lock from before the last listed term came back too, even if this member has not seen that happen. */
function withoutOldLock(
  keys: ClusterKeys,
  isSeenBack: boolean,
  restored: Omit<Restored, 'lock'>,
): { readonly keys: ClusterKeys; readonly restored: Restored } {
  const { leader, terms } = keys;
  const isOver = isWrittenBack(terms) && versionOf(leader) < (terms?.value?.at(-1)?.term ?? 0);
  const lock = (isSeenBack || isOver) && leader?.session != null ? leader : null;
  return {
    keys: { ...keys, leader: lock === null ? leader : { ...lock, session: null } },
    restored: { ...restored, lock },
  };
}

/**
 * Tells a restored Consul from one that lost its data and counts from the start. Such a Consul may create one key at the same
 * index as before, but hardly a second one.
 */
function isSameStore(before: ClusterKeys, read: ClusterKeys): boolean {
  const isSame = (was: KeyStamp | null, is: KeyStamp | null): boolean => was?.createIndex === is?.createIndex;
  if (before.initialize === null || !isSame(before.initialize, read.initialize)) return false;
  const inBoth = outliving.filter((name) => before[name] !== null && read[name] !== null);
  return inBoth.length === 0 || inBoth.some((name) => isSame(before[name], read[name]));
}

/**
 * A written key is no longer outdated. If the value equals the old version, Consul leaves the index as it is, so the index can't
 * show this.
 */
export function restoredAfterWrite({ memory: { restored } }: View, kind: ActionKind): Restored | null {
  const name = traitsOf(kind).rewrites;
  if (restored === null || name === undefined || !restored.versions.has(name)) return restored;
  return { ...restored, versions: new Map([...restored.versions].filter(([each]) => each !== name)) };
}

const absent: KeyStamp = { createIndex: 0, modifyIndex: 0, session: null };

function versionOf(key: KeyStamp | null): number {
  return key?.modifyIndex ?? 0;
}
