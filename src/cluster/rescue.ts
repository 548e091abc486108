// `ha: manage` without a primary: the one command that ends the wait, and what it costs (L2.11).

import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';
import { lagBehind } from '../domain/lag.ts';
import type { WalEnd } from '../domain/lead.ts';
import { maxLsn } from '../domain/lsn.ts';
import type { ReasonCode } from '../domain/reason.ts';
import { isTaggedOut } from './candidates.ts';
import { configIn, isPausedIn } from './config.ts';
import { compareData } from './election.ts';
import { unfencedIn } from './former-leader.ts';
import { primariesIn } from './members.ts';
import { missingMembersIn } from './roster.ts';
import { knownReplaced, mayLackCommits, synchronyIn } from './sync.ts';

/** A live member with data. */
export interface Holder {
  readonly member: string;
  /** Null = its server is not running. */
  readonly end: WalEnd | null;
  readonly unreadySlots: number;
  /** It reports a stream from a server that no running agent manages. */
  readonly isFed: boolean;
  /** Its own reason not to lead. */
  readonly code: string | null;
  /** Why not even an operator's failover makes it the leader; null = that does. */
  readonly obstacle: string | null;
}

export interface Rescue {
  /** `repair`: no member can lead before its obstacle is removed. */
  readonly step: 'failover' | 'forced_failover' | 'resume' | 'repair';
  /** The member to name; null = no command names one. */
  readonly candidate: Holder | null;
  /** With `resume`: the last leader may still accept writes, so a failover must follow. */
  readonly isFormerAwaited?: boolean;
  /** The one with the most data first. */
  readonly holders: readonly Holder[];
  /** The members that have not shown their data, and may have more; sorted. */
  readonly unheard: readonly string[];
  /** The bytes of the last leader's WAL that the candidate lacks at least; `none` = no acknowledged commit, null = unknown. */
  readonly lacks: bigint | 'none' | null;
}

/** Such WAL may reach further, but leading with it would undo a later leader's writes. */
const strayCodes: ReadonlySet<string | null> = new Set<ReasonCode>([
  'superseded_wal',
  'stray_wal_of_last',
  'term_without_timeline',
  'timeline_written_twice',
]);

/** The reasons that an operator's failover overrules. */
const overruledCodes: ReadonlySet<string | null> = new Set<ReasonCode>([
  'lags',
  'starved',
  'old_timeline',
  'own_timeline_unknown',
  'slots_required',
  'data_replaced',
  'data_older',
  'not_synchronous',
  'sync_unreadable',
  'no_leader_record',
  'not_taken_over',
  'led_elsewhere',
  'failsafe_unlisted',
  'has_handed_over',
  'paused',
]);

/** Null = a member leads, reports a running primary, or is about to create the cluster. */
export function rescueIn(keys: ClusterKeys): Rescue | null {
  if (leaderName(keys) !== null || primariesIn(keys).length > 0 || keys.initialize?.session != null) return null;
  const isPaused = isPausedIn(keys);
  const holders = [...keys.members]
    .flatMap(([name, { session, value }]) =>
      session === null || value === null ? [] : holderOf(name, value, isPaused),
    )
    .sort(byData(keys));
  const last = keys.terms?.value?.at(-1)?.leader;
  if (holders.length === 0 && keys.initialize === null) return null;
  const unheard = unheardIn(keys, holders, last);
  const candidate = holders.find(({ obstacle }) => obstacle === null) ?? null;
  const canReturn = ({ member, code }: Holder): boolean =>
    (candidate === null || member === last) && (code === 'paused' || code === 'server_down');
  if (isPaused && holders.some(canReturn)) {
    const former = unfencedIn(keys)?.leader;
    const isFormerAwaited = former !== undefined && keys.members.get(former)?.session == null;
    return { step: 'resume', candidate: null, isFormerAwaited, holders, unheard, lacks: null };
  }
  if (candidate === null) return { step: 'repair', candidate, holders, unheard, lacks: null };
  const isListed = keys.failsafe?.value == null || candidate.code === null || keys.failsafe.value.has(candidate.member);
  const isForced = isPaused || unfencedIn(keys) !== null || !isListed || candidate.code === 'failsafe_unlisted';
  return {
    step: isForced ? 'forced_failover' : 'failover',
    candidate,
    holders,
    unheard,
    lacks: lackedBy(keys, candidate, holders),
  };
}

function holderOf(
  member: string,
  { extras, tags, state, replicationState }: Member,
  isPaused: boolean,
): readonly Holder[] {
  const [bid, report] = [extras?.bid ?? null, extras?.bid ?? extras?.candidacy ?? null];
  if (report === null || report.unfitCode === 'no_data') return [];
  const code = report.unfitCode ?? null;
  // Such a server stays stopped until an operator names it.
  const isKeptStopped = state === 'stopped' && !isPaused && extras?.problems.includes('unproven_data') === true;
  const isOverruled = report.unfit === null || overruledCodes.has(code) || strayCodes.has(code) || isKeptStopped;
  const obstacle = isTaggedOut(tags)
    ? 'it is tagged nofailover, until you remove the tag and reload its agent'
    : isOverruled
      ? null
      : report.unfit;
  const end = bid === null || bid.position === 0n ? null : bid;
  const isFed = replicationState === 'streaming' && code === 'not_taken_over';
  return [{ member, end, unreadySlots: bid?.unreadySlots ?? 0, isFed, code, obstacle }];
}

function byData(keys: ClusterKeys): (a: Holder, b: Holder) => number {
  const doubt = ({ end, code }: Holder): number => (end === null ? 2 : Number(strayCodes.has(code)));
  const mayLack = ({ member }: Holder): number => Number(mayLackCommits(keys, configIn(keys), member) !== null);
  return (a, b) => {
    const more = a.end === null || b.end === null ? 0 : compareData(b.end, a.end);
    const rank = doubt(a) - doubt(b) || more || mayLack(a) - mayLack(b) || a.unreadySlots - b.unreadySlots;
    return rank || (a.member < b.member ? -1 : 1);
  };
}

function unheardIn(keys: ClusterKeys, holders: readonly Holder[], last: string | undefined): readonly string[] {
  const known = [
    ...keys.members.keys(),
    ...missingMembersIn(keys).map(({ name }) => name),
    ...(last === undefined ? [] : [last]),
  ];
  const isHeard = (name: string): boolean => {
    const holder = holders.find(({ member }) => member === name);
    if (holder !== undefined) return holder.end !== null || holder.obstacle === null;
    const key = keys.members.get(name);
    return key?.session != null && key.value?.extras?.bid?.unfitCode === 'no_data';
  };
  return [...new Set(known)].filter((name) => !isHeard(name)).sort();
}

function lackedBy(keys: ClusterKeys, { member, end, code }: Holder, holders: readonly Holder[]): Rescue['lacks'] {
  const [status, config] = [keys.status?.value, configIn(keys)];
  if (end === null || strayCodes.has(code) || status == null) return null;
  const lacks = mayLackCommits(keys, config, member) ?? knownReplaced(keys, member);
  if (synchronyIn(keys, config).kind === 'listed' && lacks === null) return 'none';
  // A member that cannot lead may have more than the leader has reported.
  const ends = holders.flatMap((other) =>
    other.end?.timeline === end.timeline && !strayCodes.has(other.code) ? other.end.position : [],
  );
  return lagBehind(status, end.position, ends.reduce(maxLsn, status.optime));
}
