import { failsafeLeaderIn } from '../../cluster/failsafe-leader.ts';
import { seesNoKeys } from '../../cluster/members.ts';
import type { HostPort } from '../../config/address.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { parseUrl } from '../../domain/url.ts';

/** A member's server, as clients reach it. */
export interface Destination extends HostPort {
  readonly member: string;
}

/** The known state of the cluster at one moment. */
export interface ClusterState {
  /** The newest keys from Consul; null = it has not answered yet. */
  readonly keys: ClusterKeys | null;
  /** Null = Consul answers. */
  readonly silence: Silence | null;
  /** The primary by the keys, if its agent answers that it is none. */
  readonly demoted?: string;
}

/** Consul does not answer, so the members were asked themselves. */
export interface Silence {
  readonly why: string;
  /** Consul has been silent for so long that its last keys are no longer valid. */
  readonly isLong: boolean;
  /** Member → whether it answers at `/primary` that clients may write there; null = no answer. */
  readonly answers: ReadonlyMap<string, boolean | null>;
}

/** The servers to which connections may be forwarded. */
export interface Direction {
  /** Where new connections go, in turn; empty = they wait. */
  readonly to: readonly Destination[];
  /** Whether an open connection may stay; if not, it is closed. */
  readonly stays: (destination: Destination) => boolean;
  /** Why new connections wait; null = they do not. */
  readonly why: string | null;
}

/** Whether clients want to write, or only to read. */
export type TargetRole = 'primary' | 'replica';

export function directionOf(state: ClusterState, purpose: TargetRole): Direction {
  const { keys, silence, demoted } = state;
  if (keys === null) return nowhere(silence === null ? 'Consul has not answered yet' : silence.why);
  if (purpose === 'replica') return toReplicas(keys);
  const direction = silence === null ? toPrimary(keys) : inSilence(keys, silence);
  const stale = direction.to.find(({ member }) => member === demoted);
  return stale === undefined ? direction : nowhere(`${stale.member} is no longer the primary`);
}

/** The primary is not known. Open connections are closed, because they could lead to a former primary. */
function nowhere(why: string): Direction {
  return { to: [], stays: () => false, why };
}

function toPrimary(keys: ClusterKeys): Direction {
  const leader = leaderName(keys);
  const failsafe = destinationOf(keys, failsafeLeaderIn(keys)?.name ?? '');
  if (failsafe !== null) return { to: [failsafe], stays: (open) => isSame(open, failsafe), why: null };
  // Without a leader, an open connection leads to the last primary, or to no server at all. It stays open: an agent may
  // be restarted for an update while its server runs on.
  if (leader === null) return { to: [], stays: () => true, why: whyNoLeader(keys) };
  const destination = destinationOf(keys, leader);
  const why =
    destination === null ? `${leader} is the leader, but its key contains no server address` : closed(keys, leader);
  const stays = (open: Destination): boolean =>
    open.member === leader && (destination === null || isSame(open, destination));
  return { to: destination === null || why !== null ? [] : [destination], stays, why };
}

function whyNoLeader(keys: ClusterKeys): string {
  return seesNoKeys(keys) ? sentenceOf({ code: 'no_keys' }) : 'the cluster has no leader';
}

/** Why the leader does not accept writes yet; null = it does. */
function closed(keys: ClusterKeys, leader: string): string | null {
  const { role, extras } = keys.members.get(leader)?.value ?? { role: null, extras: null };
  if (role === 'standby_leader') return `${leader} is the leader of a standby cluster, which has no primary`;
  if (role !== 'primary') return `${leader} is the leader, but has not been promoted yet`;
  // A new leader writes `status` as soon as it lets clients in (S9). Patroni does not say under which term it wrote it.
  const term = extras === null ? null : (keys.status?.value?.extras?.term ?? null);
  return term === null || term === keys.leader?.modifyIndex
    ? null
    : `${leader} was promoted, but does not accept clients yet`;
}

function inSilence(keys: ClusterKeys, { why, isLong, answers }: Silence): Direction {
  const [primary, ...others] = [...answers].filter(([, isPrimary]) => isPrimary === true).map(([name]) => name);
  const destination = primary === undefined || others.length > 0 ? null : destinationOf(keys, primary);
  if (destination !== null) return { to: [destination], stays: (open) => isSame(open, destination), why: null };
  const leader = leaderName(keys);
  const isDenied = leader !== null && answers.get(leader) === false;
  return isLong || isDenied ? nowhere(`${why}, and no member reports that it is the primary`) : toPrimary(keys);
}

/** Standbys that clients may read from, by the rules of `/replica`. */
function toReplicas(keys: ClusterKeys): Direction {
  const leader = leaderName(keys);
  const to = [...keys.members].flatMap(([name, { value }]): readonly Destination[] => {
    const isFit = name !== leader && value?.role === 'replica' && value.state === 'running';
    const destination = isFit && value.tags.raw['noloadbalance'] !== true ? destinationOf(keys, name) : null;
    return destination === null ? [] : [destination];
  });
  return {
    to,
    stays: ({ member }) => member !== leader,
    why: to.length === 0 ? 'no standby is available for reads' : null,
  };
}

function destinationOf(keys: ClusterKeys, member: string): Destination | null {
  const failsafe = failsafeLeaderIn(keys);
  const reported = failsafe?.name === member ? failsafe.connUrl : null;
  const address = parseUrl(keys.members.get(member)?.value?.connUrl ?? reported ?? '');
  return address === undefined ? null : { member, host: address.host, port: address.port };
}

export function isSame(a: Destination, b: Destination): boolean {
  return a.member === b.member && a.host === b.host && a.port === b.port;
}
