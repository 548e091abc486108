import { dueWallMs, requestIn, rollCallIn } from '../../cluster/handover.ts';
import { primariesIn } from '../../cluster/members.ts';
import { synchronyIn, syncStateIn } from '../../cluster/sync.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { ReplacedSync, RollCall, SeenRequest } from '../../turn/lead-state.ts';
import { freshLook, holdsLeader } from '../../turn/select.ts';
import { heldTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';

/** The number that this member publishes: the leader's call, or the answer to it. */
export function ownRollCall(view: View): number {
  return holdsLeader(view) ? (view.memory.lead.request?.rollCall?.id ?? 0) : rollCallIn(view.consul.keys);
}

export function requestAfter(view: View): SeenRequest | null {
  const { keys } = view.consul;
  if (keys?.failover == null) return null;
  const index = keys.failover.modifyIndex;
  const before = view.memory.lead.request;
  const seen: SeenRequest = index === before?.index ? before : { index, sinceMs: view.nowMs };
  const term = heldTerm(view);
  if (term === null) return rollCallIn(keys) >= index ? { ...seen, wasCalled: true } : seen;
  const request = requestIn(keys);
  if (request === null) return seen;
  if (view.nowWallMs < dueWallMs(request)) return { ...seen, aheadInTerm: term };
  const rollCall = newRollCall(view, seen, keys.index);
  return rollCall === null ? seen : { ...seen, rollCall };
}

/** A primary calls after each checkpoint, which may have taken minutes. The leader of a standby cluster calls once. */
function newRollCall({ local, memory, nowMs }: View, { sinceMs, rollCall }: SeenRequest, id: number): RollCall | null {
  const look = freshLook(local);
  if (look === null) return null;
  if (look.role === 'standby') return rollCall === undefined ? { id, atMs: nowMs, position: 0n } : null;
  const atMs = memory.lead.checkpointedAtMs;
  if (atMs === null || atMs < sinceMs || atMs === rollCall?.atMs || (local.lookedAtMs ?? -Infinity) < atMs) return null;
  return look.currentLsn === null ? null : { id, atMs, position: look.currentLsn };
}

/** What to remember when a write of the key `sync` begins. */
export function replacedSyncAfter(view: View): ReplacedSync | null {
  const synchrony = synchronyIn(view.consul.keys);
  const look = freshLook(view.local);
  const term = heldTerm(view);
  if (look?.role !== 'standby' || term === null) return null;
  if (!('leader' in synchrony) || synchrony.leader === view.self.name) return view.memory.lead.replacedSync;
  const state = syncStateIn(view.consul.keys);
  return state === null ? null : { term, state };
}

/** A handover is over when another primary runs, or when a new leader has no request left to complete. */
export function unfinishedHandoverAfter({ consul: { keys }, memory, self }: View): number | null {
  const term = memory.lead.unfinishedHandover;
  if (term === null || keys === null) return term;
  const isSettled = leaderName(keys) !== null && keys.leader?.modifyIndex !== term && requestIn(keys) === null;
  return isSettled || primariesIn(keys).some((name) => name !== self.name) ? null : term;
}
