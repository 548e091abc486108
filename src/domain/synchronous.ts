import { type CommitRule, implies, parseCommitRule } from './commit-rule.ts';
import type { ServerLook } from './server.ts';
import { confirmsCommits } from './service.ts';

/**
 * The name that Patroni reserves for strict mode without a standby. `*` would let any WAL receiver, such as a backup's,
 * acknowledge commits.
 */
export const strictPlaceholder = '__patroni_strict_sync_replica_placeholder__';

/**
 * The value of `synchronous_standby_names` with which each commit waits for all of these standbys. Without any, commits wait
 * forever.
 */
export function namesToWaitFor(names: readonly string[]): string {
  if (names.length === 0) return strictPlaceholder;
  return `${names.length} (${names.map((name) => `"${name.replaceAll('"', '""')}"`).join(',')})`;
}

/**
 * The standbys that every commit waits for, connected or not, by the setting in force.
 * With `ANY 1 (a,b)`, for example, neither standby has every commit.
 */
export function namesWaitedFor({ settings }: ServerLook): readonly string[] {
  const { count, names } = parseCommitRule(settings.synchronousStandbyNames);
  return count === names.length ? names : [];
}

/** The ones of these that confirm now, by PostgreSQL's own view. */
export function synchronousStandbys(look: ServerLook): ReadonlySet<string> {
  return new Set(
    namesWaitedFor(look).filter((name) => {
      // PostgreSQL ignores case here. A second server with this name, for example a copied machine, could confirm in its place.
      const rows = look.replication.filter((row) => row.applicationName.toLowerCase() === name.toLowerCase());
      return (
        rows.length > 0 && rows.every(({ state, syncState }) => state === 'streaming' && confirmsCommits(syncState))
      );
    }),
  );
}

/** Whether no commit completes under this `synchronous_standby_names`. */
export function waitsForever(setting: string): boolean {
  return setting === namesToWaitFor([]);
}

/** Whether every commit that completes under this `synchronous_standby_names` satisfies the promise. */
export function keepsPromise(setting: string, promise: CommitRule): boolean {
  return waitsForever(setting) || implies(parseCommitRule(setting), promise);
}
