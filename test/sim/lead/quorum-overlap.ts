import { decodeSync } from '../../../src/consul/codec/lead.ts';
import { strictPlaceholder } from '../../../src/domain/synchronous.ts';
import { simKeys } from '../sim-agent.ts';
import type { LeadWorld } from './lead-world.ts';
import { parsedNames } from './writers.ts';

export function subsets<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  if (size === 0) return [[]];
  return items.flatMap((first, index) => subsets(items.slice(index + 1), size - 1).map((rest) => [first, ...rest]));
}

/** The check runs after every step, and the key seldom changes. */
let decoded = { text: '', sync: decodeSync('', () => undefined) };

/**
 * Checks the key `sync` by enumeration, without the agent's arithmetic. Each set of standbys that can elect a
 * leader must overlap each set that can acknowledge a commit now, and must have every commit that was acknowledged before.
 * False = it holds; null = no synchronous mode is in effect.
 */
export function brokenOverlap(world: LeadWorld): string | false | null {
  const text = world.consul.state.keys.get(simKeys.sync)?.value ?? '';
  const primary = world.members.find(({ host }) => host.isWritable)?.host;
  const setting = primary?.synchronousStandbyNames ?? '';
  if (!text.includes('"quorum"') && !setting.startsWith('ANY')) return null;
  if (text !== decoded.text) decoded = { text, sync: decodeSync(text, () => undefined) };
  const { sync } = decoded;
  if (sync === null || primary?.name !== sync.leader || world.time.nowMs() < world.switchedOffUntilMs) return null;
  const { count, names } = parsedNames(setting);
  const lacksCommits = (name: string): boolean => {
    const { directory, server } = world.member(name).host;
    const commits = [...world.writers.acknowledged];
    return (
      directory === 'cluster' &&
      commits.some(([branch, lsn]) => server.received < lsn || !server.branch.contains(branch, lsn))
    );
  };
  // Data that was replaced has no vote.
  const isListed = (name: string): boolean => {
    const { dataId, received } = world.member(name).host.server;
    const listed = sync.data?.get(name);
    return (listed?.id ?? dataId) === dataId && (listed?.position ?? 0n) <= received;
  };
  for (const voters of subsets(sync.standbys, (sync.quorum ?? 0) + 1)) {
    // No standby has the placeholder's name, so nothing is acknowledged under it.
    const apart = subsets(setting === strictPlaceholder ? [] : names, count).find(
      (confirming) => !confirming.some((name) => voters.includes(name)),
    );
    if (apart !== undefined)
      return `[${voters.join()}] can elect, and [${apart.join()}] can acknowledge by '${setting}'`;
    if (voters.every(isListed) && voters.every(lacksCommits))
      return `[${voters.join()}] can elect, and none has all acknowledged commits`;
  }
  return false;
}
