import { leaderName } from '../../domain/cluster.ts';
import type { Lane } from '../../domain/lane.ts';
import { lifelineGraceMs } from '../../domain/lead.ts';
import type { Reason } from '../../domain/reason.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import { leadingTerm, usualLeaseMs } from '../../turn/tenure.ts';
import type { Running, View } from '../../turn/view.ts';
import { ledElsewhere } from '../view/takeover.ts';
import { isLeftUnfenced } from '../view/unfenced.ts';
import { mayWrite } from '../view/write-guard.ts';
import { cannotLeadOn } from './acquire.ts';
import { beingBootstrapped, isUnusedBootstrap, unusedBootstrap } from './unused-bootstrap.ts';
import { isInitializing, isMadeElsewhere } from './upstream.ts';

/**
 * Stops a server that may accept writes while its agent does not lead (L1). While the lease is still valid this is a fast
 * shutdown, so that standbys receive all WAL; later it is an immediate one. Once a pause is on record, only if another member leads.
 */
export function planFence(view: View): readonly Intent[] {
  if (!mayWrite(view) || leadingTerm(view) !== null) return [];
  // No server runs here, and a look at the disk will confirm that.
  if (view.local.trouble === 'not_running' && !view.running.has('server')) return [];
  const isForeign = refusalOf(view) !== null;
  if (isForeign && !isUnusedBootstrap(view)) return [hold('server', { code: 'foreign_left_alone' })];
  const why = isForeign ? unusedBootstrap : stopBecause(view);
  if (why === null) return [];
  // A fast shutdown would wait for the bootstrap, which ends with a server that accepts writes.
  const mode = isLate(view) || isBootstrapping(view.running) ? 'immediate' : 'fast';
  return [act({ kind: 'stop_server', mode, why })];
}

/**
 * `primary_stop_timeout`: a primary that shuts down too slowly gets an immediate shutdown, so that another member can lead. As in
 * Patroni, only in synchronous mode: otherwise standbys may still be receiving acknowledged commits.
 */
export function planLateStop(view: View): readonly Intent[] {
  const config = configOf(view);
  if (config === null) return [];
  const { primaryStopTimeout, synchronousMode } = config.lead;
  if (primaryStopTimeout <= 0 || !synchronousMode) return [];
  const running = view.running.get('server');
  if (running?.action.kind !== 'stop_server' || !mayWrite(view)) return [];
  if (view.nowMs - running.sinceMs < primaryStopTimeout * 1_000) return [];
  return [act({ kind: 'stop_server', mode: 'immediate', why: { code: 'stop_timeout' } })];
}

function stopBecause(view: View): Reason | null {
  const { keys } = view.consul;
  const { deposed, vacant, guard } = view.memory.lead;
  const leader = keys === null ? null : leaderName(keys);
  if (leader !== null && leader !== view.self.name) return isUnseen(view) ? null : { code: 'other_leads', leader };
  // Until somebody leads, the lock on `initialize` decides which server may accept writes.
  if (isMadeElsewhere(view) && isUnusedBootstrap(view)) return beingBootstrapped;
  if (isBootstrapping(view.running) && !isInitializing(view)) return { code: 'initialize_lock_gone' };
  if (isLeftUnfenced(view)) return null;
  // The server may be the primary of the scope that its data names. A wrong scope in the agent's file must not stop it.
  if (guard === null && ledElsewhere(view) !== null) return null;
  if (deposed?.why === 'lease') return { code: 'lease_over' };
  if (deposed?.why === 'session' && !awaitsKeys(view)) return { code: 'session_gone' };
  if (isTooLateToTakeKey(view)) return { code: 'writes_without_lease' };
  // A primary that was found running is stopped early if it would not be allowed to take the vacant key.
  const isFoundPrimary = deposed === null && freshLook(view.local)?.role === 'primary';
  const hasAnybodyLed = (keys?.terms?.value?.length ?? 0) > 0;
  return isFoundPrimary && vacant !== null && hasAnybodyLed ? cannotLeadOn(view) : null;
}

/** If the key was deleted or the agent has just started, the member has as long as a lease to take the key. */
function isTooLateToTakeKey(view: View): boolean {
  const { guard, mayWriteSinceMs } = view.memory.lead;
  if (guard !== null) return isLate(view);
  return view.nowMs - (mayWriteSinceMs ?? 0) >= usualLeaseMs(view);
}

/**
 * Whether the lost session still holds the leader key by the keys last read, so that newer keys are on their way. After a restore
 * of Consul, this member may be able to take the key again at once. Waits only while enough time is left for a fast shutdown.
 */
function awaitsKeys(view: View): boolean {
  const { guard } = view.memory.lead;
  if (guard === null) return false;
  const isHeldByLostSession = view.consul.keys?.leader?.session === guard.session;
  const hasTimeLeft = guard.deadlineMs - view.nowMs >= usualLeaseMs(view) / 2;
  return isHeldByLostSession && hasTimeLeft;
}

function isBootstrapping(running: ReadonlyMap<Lane, Running>): boolean {
  return running.get('server')?.action.kind === 'bootstrap';
}

/**
 * Whether the agent has just started and has not looked at its server yet. Usually the server is a standby, and there is no
 * reason to stop it. If it is a primary, the earlier run's lifeline still guards its lease.
 */
function isUnseen({ local: { contact }, memory: { lead } }: View): boolean {
  return contact.kind === 'never' && lead.guard === null;
}

/** Whether the lease under which the server may have accepted writes is over, so that another member may lead. */
function isLate(view: View): boolean {
  const { guard, deposed } = view.memory.lead;
  return deposed?.why === 'lease' || (guard !== null && view.nowMs >= guard.deadlineMs - lifelineGraceMs);
}
