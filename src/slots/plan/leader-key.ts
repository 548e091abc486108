import { onceForEach } from '../../base/once.ts';
import { primariesIn } from '../../cluster/members.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerTrouble } from '../../domain/server.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { freshLook, holdsLeader, sessionId } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { mayBeOutrun, outrunBecause } from '../view/former-primary.ts';
import { closedBecause } from '../view/positions.ts';
import { standbyClusterOf } from '../view/standby-cluster.ts';
import { succeedsScope } from './upgraded-cluster.ts';

/** Errors that prove that the server accepts no writes. Others, such as too many connections, do not. */
const downTroubles: ReadonlySet<ServerTrouble> = new Set(['not_running', 'starting', 'stopping']);

/**
 * Without a lease, the primary's agent takes the leader key, so that exactly one member publishes. The key does not decide who may
 * write. While there are two primaries, nobody publishes.
 */
export function planLeadership(view: View): readonly Intent[] {
  const { keys } = view.consul;
  if (keys === null) return [hold('leader key', { code: 'consul_unanswered' })];
  const session = sessionId(view.session);
  if (session === null) return [hold('leader key', { code: 'no_session' })];
  const former = formerSession(view, session);
  if (former !== null) return [former];
  const role = answeringServer(view.local)?.role;
  if (holdsLeader(view)) {
    // A poll can miss the time in which the server was down for an upgrade.
    if (isDeposed(view) || succeedsScope(view) || outrunBecause(view) !== null)
      return [act({ kind: 'release_leader', session })];
    // Somebody has overwritten the key's value, but this session still holds the lock.
    const isOverwritten = role === 'primary' && keys.leader?.value !== view.self.name;
    return isOverwritten ? [acquireLeader(view, session)] : [];
  }
  if (role !== 'primary') return [];
  const refusal = refusalOf(view);
  const rivals = rivalsOf(view);
  if (refusal !== null) return [(rivals.length === 0 ? takeScope(view, session) : null) ?? hold('leader key', refusal)];
  if (rivals.length > 0) return [hold('leader key', { code: 'other_primaries', members: rivals })];
  if (keys.leader?.session != null) return [hold('leader key', { code: 'leader_key_held', member: keys.leader.value })];
  // Clients use this key to find the primary.
  const closed = outrunBecause(view) ?? closedBecause(view);
  if (closed !== null) return [hold('leader key', closed)];
  return [mayBeOutrun(view) === null ? acquireLeader(view, session) : hold('leader key', { code: 'timeline_unknown' })];
}

function takeScope(view: View, session: string): Intent | null {
  const look = freshLook(view.local);
  const replaces = view.consul.keys?.initialize?.modifyIndex;
  if (look === null || replaces === undefined || !succeedsScope(view)) return null;
  return act({ kind: 'publish_initialize', session, systemIdentifier: look.systemIdentifier, replaces });
}

/**
 * The transaction takes the lock only if the key `initialize` has not changed since it was read. Otherwise somebody may be
 * creating the cluster.
 */
export function acquireLeader(view: View, session: string): Intent {
  const initialize = view.consul.keys?.initialize?.modifyIndex ?? null;
  const outdated = view.memory.restored?.lock?.modifyIndex ?? null;
  const lease = view.consul.keys?.lease?.modifyIndex;
  return act({ kind: 'acquire_leader', session, initialize, outdated, ...(lease === undefined ? {} : { lease }) });
}

/**
 * Whether this member must give the key back: its server is a standby or down, or does not answer while another member reports a
 * primary.
 */
function isDeposed(view: View): boolean {
  const server = answeringServer(view.local);
  if (server !== null) return server.role === 'standby';
  const { trouble } = view.local;
  return (trouble !== null && downTroubles.has(trouble)) || rivalsOf(view).length > 0;
}

/** Whether this member may write what only the leader writes (S6); the transaction checks the lock once more. */
export function mayPublish(view: View): boolean {
  const { holdsLease, choosesUpstream } = mandateOf(view.self);
  // A lease decides who is the primary, even if a dead member's key still says `primary`.
  const isLeader = holdsLease
    ? leadingTerm(view) !== null
    : holdsLeader(view) && isAlone(view) && outrunBecause(view) === null;
  // A standby cluster has no primary, so its leader publishes.
  const role = choosesUpstream && standbyClusterOf(view) !== null ? 'standby' : 'primary';
  return isLeader && freshLook(view.local)?.role === role && refusalOf(view) === null;
}

function isAlone(view: View): boolean {
  return rivalsOf(view).length === 0;
}

/** The other members that report a running primary and whose sessions are alive. */
export const rivalsOf = onceForEach(({ consul: { keys }, self }: View): readonly string[] =>
  keys === null ? [] : primariesIn(keys).filter((name) => name !== self.name),
);

/** With this member, if its server answers as a primary. One that refuses the agent's login still accepts writes. Sorted. */
export function primaries(view: View): readonly string[] {
  return answeringServer(view.local)?.role === 'primary' ? [...rivalsOf(view), view.self.name].sort() : rivalsOf(view);
}

/** Why no slot may be changed: there are several primaries. A lease prevents that. */
export function severalPrimaries(view: View): Reason | null {
  if (mandateOf(view.self).holdsLease) return null;
  const names = primaries(view);
  return names.length > 1 ? { code: 'several_primaries', members: names } : null;
}

/**
 * An earlier run of this agent left a session that still holds this member's keys. It is ended, since names are unique. If the
 * member key describes another server or program, somebody else uses this name, and the session stays.
 */
function formerSession(view: View, session: string): Intent | null {
  const keys = view.consul.keys;
  const own = keys?.members.get(view.self.name) ?? null;
  if (own?.session != null && own.session !== session) {
    if (isTakenByAnother(view)) return hold('member key', { code: 'name_taken_by_agent', member: view.self.name });
    if (keepsTurn(view, own.session)) return hold('former session', { code: 'former_session_keeps_turn' });
    return act({ kind: 'end_former_session', session: own.session });
  }
  const leader = keys?.leader ?? null;
  const isNameOurs = own?.session === session;
  if (isNameOurs && leader?.value === view.self.name && leader.session !== null && leader.session !== session) {
    return act({ kind: 'end_former_session', session: leader.session });
  }
  return null;
}

/**
 * The earlier run may have died during a file copy. Its session, which nobody renews, still holds the restart turn. If it were
 * ended now, a second standby could go down beside this one.
 */
export function keepsTurn(view: View, former: string): boolean {
  return view.consul.keys?.restartTurn?.session === former && freshLook(view.local) === null;
}

/**
 * Whether the live member key with this name describes another server, or a Patroni that may still run. A dead agent's session
 * lives on for up to `ttl`. If this agent runs the server, a key with this member's addresses comes from the Patroni that managed this server
 * before.
 */
export function isTakenByAnother(view: View): boolean {
  const own = view.consul.keys?.members.get(view.self.name) ?? null;
  if (own?.session == null || own.session === sessionId(view.session)) return false;
  const { connUrl = null, apiUrl = null, extras = null } = own.value ?? {};
  if (extras === null)
    return !mandateOf(view.self).runsServer || connUrl !== view.self.connUrl || apiUrl !== view.self.apiUrl;
  return connUrl !== null && connUrl !== view.self.connUrl;
}
