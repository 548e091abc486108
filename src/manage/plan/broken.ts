import { candidatesFor, whyNot } from '../../cluster/candidates.ts';
import { standingOf } from '../../cluster/handover.ts';
import { mayLackCommits, synchronyIn } from '../../cluster/sync.ts';
import type { Reason } from '../../domain/reason.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer, confirmedFault, lockedOutMs, servingServer } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, isPaused } from '../../turn/select.ts';
import { leasedTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { startTimeoutSecondsOf } from '../view/requests.ts';
import { mayWrite } from '../view/write-guard.ts';
import { replacedDataBecause } from './replaced-data.ts';

/** A standstill must last this long even if `primary_start_timeout` is shorter: a crash is certain at once, a hang is not. */
const standstillMs = 15_000;
/** How long a certain failure must last, so that a state between two observations is not taken for one. */
const settleMs = 3_000;

/**
 * Stops a leader's broken server, so that the leader key can be released (L15). That needs evidence of the defect and a member
 * that can take over, or an operator's failover. It needs neither a login nor the disk.
 */
export function planBrokenLeader(view: View): readonly Intent[] {
  if (leasedTerm(view) === null) return [];
  const decided = gaveUpBecause(view);
  if (decided !== null) return [cannotCommit(view) ? hold('server', decided) : giveUp(decided)];
  const forced = isFailoverOrdered(view) ? planForcedFailover(view) : [];
  if (forced.length > 0) return forced;
  const why = brokenBecause(view);
  return why !== null && !isPaused(view) && hasSuccessor(view) ? [giveUp(why)] : [];
}

/** Why a leader releases the key: its data was replaced, or it can see neither its server nor its data; null = it does not. */
export function abdicatesBecause(view: View): Reason | null {
  const replaced = replacedDataBecause(view);
  if (replaced !== null) return replaced;
  if (cannotCommit(view)) return gaveUpBecause(view);
  // The winner of an election cannot promote a server that it cannot query.
  const isUnpromoted = answeringServer(view.local)?.role === 'standby' && standbyClusterOf(view) === null;
  const isStuck = isUnpromoted && !mayWrite(view) && lockedOutMs(view) >= standstillMs;
  return isStuck && hasSuccessor(view) ? { code: 'locked_out' } : null;
}

/** Whether another member would win an election now. */
export function hasSuccessor({ consul: { keys }, config }: View): boolean {
  if (keys === null) return false;
  // Neither an observing agent nor a Patroni reports that it would not lead.
  const isListed = 'standbys' in synchronyIn(keys, config);
  return candidatesFor(keys, { kind: 'election' }).some(
    (name) =>
      keys.members.get(name)?.value?.extras?.observes !== true &&
      (!isListed || mayLackCommits(keys, config, name) === null),
  );
}

/** Backends that have outlived their postmaster can still commit, and PostgreSQL does not start beside them. */
export function planOrphans(view: View): readonly Intent[] {
  const isDue = view.local.health.probe?.processes === 'orphans' && downMs(view) >= settleMs && !isPaused(view);
  return isDue ? [act({ kind: 'stop_server', mode: 'immediate', why: { code: 'orphaned_backends' } })] : [];
}

/** The evidence that the server will not serve again by itself; null = there is none, or not for long enough. */
export function brokenBecause(view: View): Reason | null {
  const { checkedAtMs, idleSinceMs } = view.local.health;
  const timeoutMs = startTimeoutSecondsOf(view) * 1_000;
  const fault = confirmedFault(view.local);
  if (fault !== null && fault.kind !== 'closed') {
    const neededMs = fault.kind === 'storage_failed' ? settleMs : Math.max(timeoutMs, standstillMs);
    if (checkedAtMs - fault.sinceMs >= neededMs) return { code: 'server_faulty', detail: fault.detail };
  }
  if (downMs(view) < Math.max(timeoutMs, settleMs) || isBeingStopped(view)) return null;
  if (idleSinceMs !== null && checkedAtMs - idleSinceMs >= standstillMs) return { code: 'start_timeout' };
  const isUnreadable = view.reported.has('data_directory_unreadable') || view.local.trouble === 'timeout';
  return cannotCommit(view) && view.local.disk === null && isUnreadable ? { code: 'down_too_long' } : null;
}

/** A server that works is left to `switchover.ts`, which loses no commit. */
function planForcedFailover(view: View): readonly Intent[] {
  const why: Reason = { code: 'forced_failover' };
  const fault = confirmedFault(view.local);
  if (fault !== null && fault.kind !== 'closed') return [giveUp(why)];
  if (isBeingStopped(view)) return [];
  if (lockedOutMs(view) >= settleMs) return [act({ kind: 'stop_server', mode: 'fast', why: { code: 'switchover' } })];
  const isHandedOver = view.memory.lead.handover !== null && !view.failures.has('stop_server');
  return downMs(view) >= settleMs && !isHandedOver ? [giveUp(why)] : [];
}

/** A manual failover names no leader: the operator accepts that commits may be lost. */
function isFailoverOrdered(view: View): boolean {
  const { keys } = view.consul;
  if (keys === null) return false;
  const standing = standingOf(keys, { nowWallMs: view.nowWallMs, seenForMs: 0, wasAheadInTerm: false });
  if (standing.kind !== 'due') return false;
  const { request } = standing;
  if (request.leader !== null || request.candidate === null) return false;
  const occasion = { kind: 'failover', config: configOf(view), acceptsUnreadySlots: true, isDue: true } as const;
  return whyNot(keys, request.candidate, occasion) === null;
}

function giveUp(cause: Reason): Intent {
  const why: Reason = cause.code === 'gives_up' ? cause : { code: 'gives_up', cause };
  return act({ kind: 'stop_server', mode: 'immediate', why });
}

function gaveUpBecause(view: View): Reason | null {
  const { gaveUp } = view.memory.lead;
  return gaveUp !== null && gaveUp.term === leasedTerm(view) ? gaveUp.why : null;
}

function cannotCommit(view: View): boolean {
  return !mayWrite(view) && view.local.health.probe?.processes === 'none';
}

/** A shutdown waits idly for the archiver and for standbys, under limits of its own. */
function isBeingStopped({ running }: View): boolean {
  const kind = running.get('server')?.action.kind;
  return kind === 'stop_server' || kind === 'restart_server';
}

function downMs({ nowMs, local, memory }: View): number {
  return servingServer(local) !== null ? 0 : nowMs - (memory.lead.downSinceMs ?? nowMs);
}
