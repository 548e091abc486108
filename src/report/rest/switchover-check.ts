import { isPausedIn } from '../../cluster/config.ts';
import type { ClusterKeys, Key, Member } from '../../domain/cluster.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { isListed } from './health-answers.ts';

/** A requested switchover or failover. */
export interface SwitchoverAsked {
  readonly action: 'switchover' | 'failover';
  readonly leader: string | null;
  readonly candidate: string | null;
  /** The site of the next leader; null = any site. */
  readonly site: string | null;
}

/** Why nobody could take over now, in Patroni's words; null = somebody could. */
export function impossibleBecause(
  { action, leader, candidate, site }: SwitchoverAsked,
  keys: ClusterKeys,
  config: DynamicConfig | null,
): string | null {
  const present = leaderName(keys);
  const synchronousMode = config?.lead.synchronousMode ?? keys.sync?.value?.leader != null;
  const isSync = (name: string): boolean => isListed(keys.sync?.value ?? null, name);
  if (leader !== null && leader !== present) return 'leader name does not match';
  if (candidate !== null && action === 'switchover' && synchronousMode && !isSync(candidate))
    return 'candidate name does not match with sync_standby';
  if (candidate !== null && !keys.members.has(candidate)) return 'candidate does not exists';
  if (candidate !== null && candidate === present)
    return `${action} is not possible: ${candidate} is the leader already`;
  const isThere = (name: string): boolean => site === null || keys.members.get(name)?.value?.site === site;
  const others = [...keys.members.keys()].filter((name) =>
    candidate === null ? name !== present && isThere(name) && (!synchronousMode || isSync(name)) : name === candidate,
  );
  if (others.length === 0) {
    if (site !== null) return `${action} is not possible: nobody at the site ${site} could take over`;
    return synchronousMode
      ? `${action} is not possible: can not find sync_standby`
      : `${action} is not possible: cluster does not have members except leader`;
  }
  // While nobody leads, a server may be stopped until an operator decides. The failover starts it.
  const startsServer = action === 'failover' && present === null && !(config?.pause ?? isPausedIn(keys));
  return others.some((name) => canLead(keys.members.get(name), startsServer ? ['running', 'stopped'] : ['running']))
    ? null
    : `${action} is not possible: no good candidates have been found`;
}

/** Alive by its session, its server in one of these states, and not kept from leading by its tags. */
function canLead(key: Key<Member> | undefined, states: readonly string[]): boolean {
  const member = key?.value ?? null;
  return key?.session != null && member !== null && states.includes(member.state) && !member.tags.nofailover;
}

/** Which members delay a switchover or failover, and why, by their keys in Consul; null = none gives a reason. */
export function heldBackBecause(keys: ClusterKeys | null): string | null {
  if (keys === null) return null;
  const leader = leaderName(keys);
  const extrasOf = (name: string) => keys.members.get(name)?.value?.extras ?? null;
  if (leader !== null) {
    const why = extrasOf(leader)?.handoverWaits ?? null;
    return why === null ? null : `${leader} does not hand over yet: ${why}`;
  }
  const unfit = [...keys.members.keys()].flatMap((name) => {
    const why = extrasOf(name)?.bid?.unfit ?? null;
    return why === null ? [] : [`${name} can not lead: ${why}`];
  });
  return unfit.length === 0 ? null : unfit.join('; ');
}

/** Patroni's text for a result, and the reason, which Patroni leaves out. */
export function withReason(result: string, heldBack: string | null): string {
  return heldBack === null ? result : `${result}: ${heldBack}`;
}
