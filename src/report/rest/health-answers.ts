import { maximumLagOf } from '../../cluster/config.ts';
import { patroniNameOf } from '../../cluster/patroni-election.ts';
import { listedRole } from '../../cluster/quorum.ts';
import { withinStreamLag } from '../../cluster/standby-lag.ts';
import { isSyncStandby } from '../../cluster/sync.ts';
import { leaderName } from '../../domain/cluster.ts';
import { lagBehind } from '../../domain/lag.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { furthestOf, replicationStateOf } from '../../domain/server.ts';
import { ownDataReplaced } from '../../manage/view/own-data.ts';
import { receivesNoWalBecause } from '../../manage/view/receives-no-wal.ts';
import { leadDeadlineMs } from '../../manage/view/write-guard.ts';
import { outrunBecause } from '../../slots/view/former-primary.ts';
import { closedBecause } from '../../slots/view/positions.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer, confirmedFault, isLockedOut } from '../../turn/health.ts';
import { configOf, freshLook, holdsLeader, isPaused, timesOf } from '../../turn/select.ts';
import { agreedTerm, leadingTerm, leaseDeadlineMs } from '../../turn/tenure.ts';
import type { LocalView, Self, View } from '../../turn/view.ts';
import type { AnswerContext } from '../http/answer.ts';

/** The result of a health check: `yes`, or the reason for a person who sees it fail. */
export type HealthAnswer = { readonly kind: 'yes' } | { readonly kind: 'no'; readonly why: string };

export const yes: HealthAnswer = { kind: 'yes' };

export function no(why: string): HealthAnswer {
  return { kind: 'no', why };
}

export function runs({ turn: { view } }: AnswerContext): HealthAnswer {
  const { contact } = view.local;
  const fault = confirmedFault(view.local);
  if (fault !== null) return no(`PostgreSQL cannot serve clients: ${fault.detail}`);
  if (contact.kind === 'good' || isLockedOut(view.local)) return yes;
  return no(
    contact.kind === 'never' ? 'PostgreSQL has not been polled yet' : `PostgreSQL does not answer: ${contact.why}`,
  );
}

/**
 * Whether clients may write here: the server is not in recovery, and this member holds the leader key under a lease
 * that has not run out by its own clock. After that, another member may lead without this one knowing it. While cluster
 * management is paused and Consul does not answer, the role alone decides, as in Patroni.
 */
export function isPrimary(moment: AnswerContext): HealthAnswer {
  const { view } = moment.turn;
  const running = runs(moment);
  if (running.kind === 'no') return running;
  if (answeringServer(view.local)?.role !== 'primary') return no('PostgreSQL is in recovery');
  const closed = outrunBecause(view) ?? closedBecause(view);
  return closed === null ? leads(moment) : no(sentenceOf(closed));
}

/** Whether this member leads a standby cluster: it holds the leader key, and follows the other cluster's primary. */
export function isStandbyLeader(moment: AnswerContext): HealthAnswer {
  const { view } = moment.turn;
  if (standbyClusterOf(view) === null) return no('this is not a standby cluster');
  const running = runs(moment);
  if (running.kind === 'no') return running;
  if (answeringServer(view.local)?.role !== 'standby') return no('PostgreSQL is not in recovery');
  return leads(moment);
}

function leads(moment: AnswerContext): HealthAnswer {
  const { view } = moment.turn;
  return isPaused(view) && view.consul.contact.kind !== 'good' ? yes : holdsLease(moment);
}

export function holdsLease({ turn: { view }, nowMs }: AnswerContext): HealthAnswer {
  const agreed = agreedTerm(view);
  if (agreed !== null && nowMs < (leadDeadlineMs(view, agreed) ?? 0)) return yes;
  const { keys } = view.consul;
  if (keys === null) return no('the leader key has not been read yet');
  const leader = leaderName(keys);
  if (leader === null) return no('no member holds the leader key');
  if (!holdsLeader(view)) {
    return no(
      leader === view.self.name
        ? 'the leader key is held by an earlier session'
        : `the leader key is held by ${leader}`,
    );
  }
  if (view.self.ha === 'manage' && leadingTerm(view) === null) return no("this member's term as leader has ended");
  const endsAtMs = leaseEndMs(view);
  return endsAtMs === null || nowMs < endsAtMs
    ? yes
    : no('the lease has expired: the Consul session was not renewed in time');
}

/**
 * Until when this member may say that it leads; null = there is no session. With `ha: manage`, that is when it has to
 * stop leading; otherwise, the last moment at which Consul certainly keeps the session.
 */
function leaseEndMs(view: View): number | null {
  if (view.self.ha === 'manage') return leaseDeadlineMs(view);
  const { session } = view;
  return session.kind === 'held' ? session.renewedAtMs + session.ttlSeconds * 1_000 : null;
}

/** Whether clients may read from this standby. */
export function isReplica(moment: AnswerContext, query: URLSearchParams): HealthAnswer {
  const running = runs(moment);
  if (running.kind === 'no') return running;
  const { view } = moment.turn;
  if (answeringServer(view.local)?.role !== 'standby') return no('PostgreSQL is not in recovery');
  if (isStandbyLeader(moment).kind === 'yes') return no('this member is the leader of the standby cluster');
  // Where others manage the server, the answer is Patroni's, which ignores the stream.
  const starved = view.self.ha === 'manage' ? receivesNoWalBecause(view) : null;
  if (starved !== null) return no(sentenceOf(starved));
  if (isSwitchedOn(view.self.tags.raw['noloadbalance'])) return no('this member is tagged noloadbalance');
  const wanted = query.get('replication_state');
  if (wanted !== null && wanted !== replicationState(view.local)) {
    return no(`the replication state is ${replicationState(view.local) ?? 'unknown'}, not ${wanted}`);
  }
  return isNear(view, 'apply', lagLimit(query));
}

/** Whether this standby is a synchronous one by the key `sync`, so that it has every transaction that was acknowledged. */
export function isSynchronous(moment: AnswerContext): HealthAnswer {
  const { view } = moment.turn;
  const isQuorum = listedRole(view.consul.keys, configOf(view)) === 'quorum_standby';
  return isQuorum ? no('the cluster uses quorum commit') : isInSyncKey(moment);
}

/** Whether this standby is one of those that acknowledge quorum commits. */
export function isInQuorum(moment: AnswerContext): HealthAnswer {
  const { view } = moment.turn;
  const isQuorum = listedRole(view.consul.keys, configOf(view)) === 'quorum_standby';
  return isQuorum ? isInSyncKey(moment) : no('the cluster does not use quorum commit');
}

export function isInSyncKey({ turn: { view } }: AnswerContext): HealthAnswer {
  if (configOf(view)?.lead.synchronousMode === false) return no('synchronous_mode is off');
  if (view.consul.contact.kind !== 'good') return no('Consul does not answer, so the synchronous standbys are unknown');
  const replaced = ownDataReplaced(view);
  if (replaced !== null) return no(sentenceOf(replaced));
  const { keys } = view.consul;
  return keys !== null && isSyncStandby(keys, patroniNameOf(keys, view.self.name))
    ? yes
    : no('this member is not listed as a synchronous standby');
}

/** Patroni's word for what a standby gets its WAL from; null = not known. */
export function replicationState(local: LocalView): string | null {
  const look = freshLook(local);
  return look === null ? null : replicationStateOf(look);
}

/** The bytes of changes that this standby has not replayed (`apply`) or not received (`write`). */
function ownLag(view: View, mode: 'apply' | 'write'): bigint {
  const { keys } = view.consul;
  const status = keys?.status?.value ?? null;
  const look = freshLook(view.local);
  if (keys === null || status === null || look?.receiver?.status !== 'streaming') {
    const last = view.local.look;
    return lagBehind(status, (mode === 'write' ? last?.receivedLsn : last?.replayedLsn) ?? 0n);
  }
  const received = furthestOf(look) ?? 0n;
  // The leader's position can be seconds newer than the last poll here.
  const unreceived = withinStreamLag(keys, view.self.name, lagBehind(status, received));
  return mode === 'write' ? unreceived : unreceived + lagBehind(status, look.replayedLsn ?? 0n, received);
}

/** Whether a standby is within `mostBytes` of the leader; null = any distance will do. */
function isNear(view: View, mode: 'apply' | 'write', mostBytes: bigint | null): HealthAnswer {
  const lag = ownLag(view, mode);
  if (mostBytes === null || lag <= mostBytes) return yes;
  return no(`the standby is ${lag} bytes behind (${mode}); the limit is ${mostBytes}`);
}

/**
 * Whether a rolling restart may go on past this member: it leads, or it streams and is near enough (`?lag=`, `?mode=`;
 * default `maximum_lag_on_failover`).
 */
export function isReady(moment: AnswerContext, query: URLSearchParams): HealthAnswer {
  if (isPrimary(moment).kind === 'yes' || isStandbyLeader(moment).kind === 'yes') return yes;
  const running = runs(moment);
  if (running.kind === 'no') return running;
  const { view } = moment.turn;
  if (replicationState(view.local) !== 'streaming') return no('PostgreSQL does not stream from another server');
  if (view.consul.keys === null) return no('nothing has been read from Consul yet');
  return isNear(
    view,
    query.get('mode') === 'write' ? 'write' : 'apply',
    lagLimit(query) ?? BigInt(maximumLagOf(configOf(view), view.consul.keys)),
  );
}

/** Whether the agent's loop still runs, by Patroni's limits: `ttl` on a primary, twice that on a standby. */
export function isAlive({ turn: { view }, turnAtMs, nowMs }: AnswerContext): HealthAnswer {
  const { ttl } = timesOf(view);
  if (isPaused(view)) return yes;
  const mostMs = ttl * 1_000 * (view.local.look?.role === 'primary' ? 1 : 2);
  return nowMs - turnAtMs < mostMs
    ? yes
    : no(`the agent's main loop has not run for ${Math.round((nowMs - turnAtMs) / 1_000)} s`);
}

/** Patroni's `tag_<name>=<value>`: every tag that is asked for must have that value. */
export function hasTags(self: Self, query: URLSearchParams): HealthAnswer {
  for (const [parameter, wanted] of query) {
    if (!parameter.startsWith('tag_')) continue;
    const tag = parameter.slice('tag_'.length);
    const value = Object.hasOwn(self.tags.raw, tag) ? self.tags.raw[tag] : undefined;
    const text = typeof value === 'string' ? value : String(value).toLowerCase();
    if (value === undefined || value === null || text !== wanted) return no(`the tag ${tag} is not ${wanted}`);
  }
  return yes;
}

const units: Readonly<Record<string, number>> = { '': 1, B: 1, kB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30, TB: 2 ** 40 };

/** `?lag=` in bytes or with one of PostgreSQL's units; null = none was given, or none that can be read (Patroni's rule). */
function lagLimit(query: URLSearchParams): bigint | null {
  const match = /^\s*([0-9]{1,15}(?:\.[0-9]{1,6})?)\s*([kMGT]?B)?\s*$/.exec(query.get('lag') ?? '');
  const factor = match === null ? undefined : units[match[2] ?? ''];
  return match === null || factor === undefined ? null : BigInt(Math.round(Number(match[1]) * factor));
}

function isSwitchedOn(tag: unknown): boolean {
  return (
    tag === true || tag === 1 || (typeof tag === 'string' && ['true', 'on', 'yes', '1'].includes(tag.toLowerCase()))
  );
}
