import { isTakenByAnother, keepsTurn } from '../../slots/plan/leader-key.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import type { View } from '../../turn/view.ts';
import { leaseToRelease, mayWrite } from '../view/write-guard.ts';
import { ledSince } from './terms.ts';

/**
 * Handles what an earlier run of this agent has left in Consul under a session that nobody renews. If the server here is a
 * primary that may go on, the present session takes the leader key over. Otherwise the key is released. Both happen before the
 * old session is ended, because ending it with the key would start Consul's lock delay.
 */
export function planFormerRun(view: View, session: string): readonly Intent[] {
  const { keys } = view.consul;
  const own = keys?.members.get(view.self.name) ?? null;
  const former = own?.session != null && own.session !== session ? own.session : null;
  if (isTakenByAnother(view)) return [hold('member key', { code: 'name_taken_by_agent', member: view.self.name })];
  const leader = keys?.leader ?? null;
  const holder = leader?.value === view.self.name ? leader.session : null;
  if (holder !== null && holder !== session) return leaderKey(view, session, holder);
  // A restored snapshot gave the leader key back to that session. Ending it now would start the lock delay, so the key is taken
  // over first.
  if (former === null || former === view.memory.restored?.lock?.session) return [];
  return keepsTurn(view, former)
    ? [hold('former session', { code: 'former_session_keeps_turn' })]
    : [hold('former session', { code: 'former_session_replaced' })];
}

/** Whether the old session holds only the member key. Then that key can move to the new session, and the old one can be ended. */
export function isFormerRunOver(view: View, session: string, former: string): boolean {
  const leader = view.consul.keys?.leader ?? null;
  const isLeaders = leader?.value === view.self.name && leader.session !== null && leader.session !== session;
  return !isLeaders && !keepsTurn(view, former) && former !== view.memory.restored?.lock?.session;
}

function leaderKey(view: View, session: string, former: string): readonly Intent[] {
  const { disk, trouble, health } = view.local;
  // A primary in crash recovery keeps its key, too.
  const server = answeringServer(view.local) ?? (trouble === 'starting' ? health.probe?.identity : null);
  if (server == null && disk === null && health.probe?.processes !== 'none')
    return [hold('leader key', { code: 'not_looked_at' })];
  if (server?.role === 'primary' && refusalOf(view) === null && ledSince(view) === null)
    return [act({ kind: 'take_over_leader', session, former })];
  if (mayWrite(view)) return [hold('leader key', { code: 'earlier_run_may_write' })];
  return [act({ kind: 'release_leader', session: former, ...leaseToRelease(view) })];
}
