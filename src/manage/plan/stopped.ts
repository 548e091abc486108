import { leaderName } from '../../domain/cluster.ts';
import type { DiskState } from '../../domain/disk.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import { remoteUpstream, standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { foreignBecause } from '../../turn/refusal.ts';
import { isManualFailover } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { briefInterruptionMs } from '../view/interruption.ts';
import { isMendable, planDiverged, remedyFor } from './diverged.ts';
import { haveAllDeclined } from './failed-handover.ts';
import { slotsBeforeStart } from './first-slots.ts';
import { conflictWithoutLeader, relationOnDisk } from './history-relation.ts';
import { leaseWaits, termWaits } from './promote.ts';
import { releaseBecause } from './release.ts';
import { awaitsRemoteLine, remoteLine } from './remote-line.ts';
import { beingBootstrapped, isUnusedBootstrap, unusedBootstrap } from './unused-bootstrap.ts';
import { isMadeElsewhere, upstreamMissing } from './upstream.ts';

type Cluster = Extract<DiskState, { kind: 'cluster' }>;

/** A stopped server while nobody else leads: only its own data shows whether it may start. */
export function startAlone(view: View, plan: ServerPlan): readonly Intent[] {
  return withData(view, (disk) => {
    const { keys } = view.consul;
    const isHeld = keys !== null && leaderName(keys) === view.self.name;
    // After the end of its own lease there is no leader to follow until Consul is back. Clients can read from the standby
    // meanwhile.
    const isOver = view.memory.lead.deposed?.term === keys?.leader?.modifyIndex;
    if (isHeld && !isOver) return [hold('server', { code: 'earlier_run_holds_key' })];
    if (awaitsSuccessor(view)) return [hold('server', { code: 'handed_over' })];
    // With a `restore_command`, diverged data may not even start, so this member would never lead and be rewound.
    if (awaitsRemoteLine(view) || remoteLine(view)?.isPrimary === true) {
      const relation = relationOnDisk(view, disk);
      if (relation.kind === 'unknown') return [hold('server', relation.why)];
      if (relation.kind === 'diverged' && remedyFor(view, disk, relation).kind !== 'nothing' && isMendable(view))
        return planDiverged(view, disk, relation);
    }
    // The server waits for a leader to compare its data with. As a leader it would undo what was written after it.
    const conflict = conflictWithoutLeader(view, disk);
    return conflict === null || isManualFailover(view)
      ? [act({ kind: 'start_server', plan: withRemoteSource(view, disk, plan), term: null })]
      : [hold('server', { code: 'unproven_without_leader', cause: conflict })];
  });
}

/** After a handover, a server that starts with its new upstream streams sooner than one that is started first and reconfigured. */
function awaitsSuccessor(view: View): boolean {
  const { unfinishedHandover, vacant } = view.memory.lead;
  if (unfinishedHandover === null || vacant === null) return false;
  return view.nowMs - vacant.sinceMs < briefInterruptionMs && !haveAllDeclined(view);
}

/**
 * Data that was rewound or copied from the remote primary needs WAL from there before it accepts connections and can be elected. The slot
 * there is left to the leader.
 */
function withRemoteSource(view: View, disk: Cluster, plan: ServerPlan): ServerPlan {
  const remote = remoteUpstream(view);
  if (remote === null || !disk.isCopy || plan.upstream?.member === remote.member || view.self.tags.nostream)
    return plan;
  return { ...plan, upstream: { ...remote, slot: null } };
}

/** A stopped server while another member leads. */
export function startBesideLeader(view: View, plan: ServerPlan): readonly Intent[] {
  return withData(view, (disk) => startToFollow(view, disk, plan));
}

/** The leader's own server after a crash, or after somebody stopped it. It comes back in the same term, on the same timeline. */
export function startToLead(view: View, plan: ServerPlan): readonly Intent[] {
  return withData(view, (disk) => {
    const term = leadingTerm(view);
    if (term === null || releaseBecause(view) !== null) return [];
    if (standbyClusterOf(view) !== null) return startToFollow(view, disk, plan);
    if (disk.isStandby) return [act({ kind: 'start_server', plan, term: null })];
    const why = termWaits(view, term) ?? leaseWaits(view);
    return why === null ? [act({ kind: 'start_server', plan, term })] : [hold('server', why)];
  });
}

/** No server is started on the data of another cluster, nor on unused bootstrap data while another member creates the cluster. */
function withData(view: View, start: (disk: Cluster) => readonly Intent[]): readonly Intent[] {
  const { disk } = view.local;
  if (disk?.kind !== 'cluster') return [];
  const refusal = foreignBecause(view, disk.control.systemIdentifier);
  const isVain = isUnusedBootstrap(view) && disk.term === null;
  if (refusal !== null)
    return [isVain ? act({ kind: 'remove_data', why: unusedBootstrap, hasStrayWal: true }) : hold('server', refusal)];
  return isVain && isMadeElsewhere(view) ? [hold('server', beingBootstrapped)] : start(disk);
}

/**
 * Starts a server to follow, after its data was checked. In a standby cluster, data that can't be repaired is still started,
 * because clients may read from it.
 */
function startToFollow(view: View, disk: Cluster, plan: ServerPlan): readonly Intent[] {
  const relation = relationOnDisk(view, disk);
  if (relation.kind === 'unknown') return [hold('server', relation.why)];
  const isLeft = standbyClusterOf(view) !== null && !isMendable(view);
  if (relation.kind === 'diverged' && !isLeft) return planDiverged(view, disk, relation);
  const why = upstreamMissing(view, plan);
  if (why !== null) return [hold('server', why)];
  const request = slotsBeforeStart(view, disk);
  return [act(request === null ? { kind: 'start_server', plan, term: null } : { kind: 'bring_slots', request })];
}
