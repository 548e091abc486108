import type { SyncState } from './lead.ts';

/**
 * At least `count` of these standbys have each acknowledged commit. `synchronous_standby_names` enforces such a rule for new
 * commits, and the key `sync` promises one for all commits.
 */
export interface CommitRule {
  readonly count: number;
  readonly names: readonly string[];
}

export const noRule: CommitRule = { count: 0, names: [] };

/** The rule in normal form: names sorted and unique, and a count that they can reach. */
export function commitRule(count: number, standbys: readonly string[]): CommitRule {
  const names = [...new Set(standbys)].sort();
  return count <= 0 ? noRule : { count: Math.min(count, names.length), names };
}

export function promiseOf({ standbys, quorum = 0 }: SyncState): CommitRule {
  return commitRule(new Set(standbys).size - quorum, standbys);
}

export function syncStateOf(leader: string, { count, names }: CommitRule): SyncState {
  const quorum = names.length - count;
  return { leader, standbys: names, ...(quorum === 0 ? {} : { quorum }) };
}

/** What the rule guarantees about another set of standbys. In the worst case, all that are outside the set have acknowledged. */
export function restrictedTo({ count, names }: CommitRule, standbys: readonly string[]): CommitRule {
  return commitRule(count - names.filter((name) => !standbys.includes(name)).length, standbys);
}

/** Whether every commit that satisfies `rule` also satisfies `promise`. */
export function implies(rule: CommitRule, promise: CommitRule): boolean {
  return restrictedTo(rule, promise.names).count >= promise.count;
}

const countedList = /^\s*(?:(?:any|first)\s+)?(\d+)\s*\((.*)\)\s*$/is;

/** How many confirmations a `synchronous_standby_names` that is not empty waits for, even if it lists fewer names. */
export function requiredCount(setting: string): number {
  return Number(countedList.exec(setting)?.[1] ?? 1);
}

/** The names in a valid `synchronous_standby_names`, without their quotes. They may include `*`. */
export function listedNames(setting: string): readonly string[] {
  const list = countedList.exec(setting)?.[2] ?? setting;
  return [...list.matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)].map(([bare, quoted]) => quoted?.replaceAll('""', '"') ?? bare);
}

/** Whether a stream with this `application_name` can confirm commits under a valid `synchronous_standby_names`. */
export function listsStandby(setting: string, applicationName: string): boolean {
  const names = listedNames(setting.toLowerCase());
  return names.includes('*') || names.includes(applicationName.toLowerCase());
}

/** Parses a valid `synchronous_standby_names`. `FIRST n` guarantees no more than `ANY n`, and `*` guarantees nothing. */
export function parseCommitRule(setting: string): CommitRule {
  const names = listedNames(setting);
  return names.includes('*') ? noRule : commitRule(requiredCount(setting), names);
}

/** The rule as `ANY n (…)`. Like Patroni, it quotes only the names that need it. */
export function quorumSetting({ count, names }: CommitRule): string {
  const isBare = (name: string): boolean => /^(?!(?:any|first)$)[a-z_][\w$]*$/i.test(name);
  return `ANY ${count} (${names.map((name) => (isBare(name) ? name : `"${name.replaceAll('"', '""')}"`)).join(',')})`;
}
