import { inProse } from '../base/command.ts';
import { leaderName, type ClusterKeys } from '../domain/cluster.ts';
import { hint, joined, type Advice, type Hint } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { listed } from '../base/listed.ts';
import { addressOf, primariesIn } from './members.ts';
import { keptAmong, latestAmong } from './ranking.ts';

/** Split brain: several servers accept writes at the same time. */
export interface Split {
  readonly primaries: readonly string[];
  /** Which of them to stop, and on which host. */
  readonly fix: Advice;
}

/** Null = there is one primary at most. */
export function splitIn(keys: ClusterKeys): Split | null {
  const primaries = provenPrimaries(keys, primariesIn(keys), null);
  return primaries.length < 2 ? null : { primaries, fix: whichToStop(keys, primaries) };
}

/** The member that has been promoted while the former primary still holds the leader key; null = none. */
export function promotedIn(keys: ClusterKeys): string | null {
  const leader = leaderName(keys);
  const primaries = primariesIn(keys);
  if (leader === null || !primaries.includes(leader)) return null;
  const [only = leader, ...others] = provenPrimaries(keys, primaries, null);
  if (only === leader || others.length > 0) return null;
  const isOfOtherCluster = keys.members.get(only)?.value?.extras?.problems.includes('system_identifier') === true;
  return isOfOtherCluster ? null : only;
}

/**
 * The primaries without those that are probably dead. Consul keeps a dead member's key for up to `ttl`, and another member may have
 * been promoted by then. So a primary known to be on an older timeline counts only once its agent reports the conflict. With `ha: manage` nobody
 * is promoted before the former leader's key is gone, so all count. `here`: the member whose own server was just looked at.
 */
export function provenPrimaries(
  { members, terms }: ClusterKeys,
  primaries: readonly string[],
  here: { readonly name: string; readonly timeline: number } | null,
): readonly string[] {
  const timelineOf = (name: string): number | null =>
    name === here?.name ? here.timeline : (members.get(name)?.value?.timeline ?? null);
  const newest = Math.max(...primaries.flatMap((name) => timelineOf(name) ?? []));
  const hasLease = terms !== null;
  return primaries.filter((name) => {
    if (hasLease || name === here?.name) return true;
    const isOnOlderTimeline = (timelineOf(name) ?? newest) < newest;
    if (!isOnOlderTimeline) return true;
    const extras = members.get(name)?.value?.extras ?? null;
    // A Patroni never reports the conflict.
    return extras === null || extras.problems.includes('two_primaries');
  });
}

/** Which of several running primaries to stop. `here`: a member whose key may not exist yet. */
export function whichToStop(
  keys: ClusterKeys,
  primaries: readonly string[],
  here?: { readonly name: string; readonly connUrl: string },
): Hint {
  const urlOf = (name: string): string | null =>
    name === here?.name ? here.connUrl : (keys.members.get(name)?.value?.connUrl ?? null);
  const sharesAddress = (one: string): boolean =>
    urlOf(one) !== null && primaries.some((other) => other !== one && urlOf(other) === urlOf(one));
  const atOneAddress = primaries.filter(sharesAddress);
  if (atOneAddress.length > 0)
    return hint`${inProse(listed(atOneAddress))} have the same address, so they may be one server with two names: then stop nothing, and correct \`name\` in the agent's file; if they are different servers, keep only the one that clients write to`;
  const stop = (name: string): Hint => {
    const key = keys.members.get(name);
    return step.stopPrimary(name, key === undefined ? null : (addressOf(key)?.host ?? null));
  };
  const stopAllBut = (kept: string): Hint => joined(primaries.filter((name) => name !== kept).map(stop), ' and ');
  const servers = primaries.map((name) => ({ name, timeline: keys.members.get(name)?.value?.timeline ?? null }));
  const hasLease = keys.terms !== null;
  const kept = keptAmong(servers, { leader: leaderName(keys), hasLease });
  if (kept === null) return hint`keep only the one that clients write to: ${joined(primaries.map(stop), ', or ')}`;
  const { name, timeline } = kept;
  if (hasLease)
    return hint`${stopAllBut(name)}; if clients have written there, copy its data directory before you do anything else`;
  if (kept === latestAmong(servers))
    return hint`${inProse(name)} was promoted (timeline ${String(timeline)}), and only it has the writes that it has accepted since; ${stopAllBut(name)}, and copy its data directory, because clients may have written there too`;
  // Two promotions can yield the same timeline number, and the first one's key may have outlived its host.
  const first = `check the server of ${inProse(name)} first, and stop nothing if it is down, because its key expires by itself`;
  return hint`${first}. If it runs, ${stopAllBut(name)}; if clients write there, ${stop(name)} instead`;
}
