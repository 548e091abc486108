// `ha: manage` without a primary: the one command that ends the wait, and what it costs (L2.11).

import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { lagBehind } from '../domain/lag.ts';
import { maxLsn } from '../domain/lsn.ts';
import { configIn, isPausedIn } from './config.ts';
import { unfencedIn } from './former-leader.ts';
import { rankingIn } from './known-servers.ts';
import { unfitCodeIn } from './managed-data.ts';
import { lastLeaderIn } from './members.ts';
import { type KnownServer, runningPrimaryOf } from './ranking.ts';
import { knownReplaced, mayLackCommits, synchronyIn } from './sync.ts';

export interface Rescue {
  /** `repair`: no member can lead before its obstacle is removed. */
  readonly step: 'failover' | 'forced_failover' | 'resume' | 'repair';
  /** The member to name; null = no command names one. */
  readonly candidate: KnownServer | null;
  /** With `resume`: the last leader may still accept writes, so a failover must follow. */
  readonly isFormerAwaited?: boolean;
  /** The live members with data, the one with the most first. */
  readonly holders: readonly KnownServer[];
  /** The members that have not shown their data, and may have more; sorted. */
  readonly unheard: readonly KnownServer[];
  /** Consul has no record of a leader, so it does not know the absent members either. */
  readonly isUnrecorded: boolean;
  /** The bytes of the last leader's WAL that the candidate lacks at least; `none` = no acknowledged commit, null = unknown. */
  readonly lacks: bigint | 'none' | null;
}

/** Null = a member leads, a primary is shown to run, or a member is about to create the cluster. */
export function rescueIn(keys: ClusterKeys): Rescue | null {
  if (leaderName(keys) !== null || keys.initialize?.session != null) return null;
  const { answer, order: holders, unheard } = rankingIn(keys);
  if (runningPrimaryOf(answer) !== null) return null;
  if (holders.length === 0 && keys.initialize === null) return null;
  const candidate = answer.kind === 'none' ? null : answer.server;
  const isUnrecorded = holders.some(({ name }) => unfitCodeIn(keys, name) === 'no_leader_record');
  const known = { holders, unheard, isUnrecorded };
  const isPaused = isPausedIn(keys);
  const canReturn = ({ name }: KnownServer): boolean => {
    const code = unfitCodeIn(keys, name);
    // A stopped server shows its data only after it has been started, which a pause prevents.
    return code === 'server_down' || (code === 'paused' && (candidate === null || name === lastLeaderIn(keys)));
  };
  if (isPaused && holders.some(canReturn)) {
    const former = unfencedIn(keys)?.leader;
    const isFormerAwaited = former !== undefined && keys.members.get(former)?.session == null;
    return { ...known, step: 'resume', candidate: null, isFormerAwaited, lacks: null };
  }
  if (candidate === null) return { ...known, step: 'repair', candidate, lacks: null };
  const code = unfitCodeIn(keys, candidate.name);
  const isListed = keys.failsafe?.value == null || code === null || keys.failsafe.value.has(candidate.name);
  const isForced = isPaused || unfencedIn(keys) !== null || !isListed || code === 'failsafe_unlisted';
  const step = isForced ? 'forced_failover' : 'failover';
  return { ...known, step, candidate, lacks: lackedBy(keys, candidate, holders) };
}

function lackedBy(keys: ClusterKeys, candidate: KnownServer, holders: readonly KnownServer[]): Rescue['lacks'] {
  const { name, end, isSuperseded } = candidate;
  const status = keys.status?.value;
  const config = configIn(keys);
  if (end === null || isSuperseded || status == null) return null;
  const lacks = mayLackCommits(keys, config, name) ?? knownReplaced(keys, name);
  if (synchronyIn(keys, config).kind === 'listed' && lacks === null) return 'none';
  // A member that cannot lead may have more than the leader has reported.
  const ends = holders.flatMap((other) =>
    other.end?.timeline === end.timeline && !other.isSuperseded ? other.end.position : [],
  );
  return lagBehind(status, end.position, ends.reduce(maxLsn, status.optime));
}
