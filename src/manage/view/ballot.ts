import { synchronyIn } from '../../cluster/sync.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { WalEnd } from '../../domain/lead.ts';
import { furthestOf } from '../../domain/server.ts';
import type { Ballot } from '../../turn/lead-state.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** A ballot is open from when another member takes the leader key until it replaces the quorum in the key `sync`. */
export function ballotAfter(view: View): Ballot | null {
  const { keys } = view.consul;
  const synchrony = synchronyIn(keys, view.config);
  if (keys?.leader == null || synchrony.kind !== 'quorum') return null;
  const holder = leaderName(keys);
  if (holder === null || holder === synchrony.leader) return null;
  const term = keys.leader.modifyIndex;
  const { ballot } = view.memory.lead;
  if (ballot?.term !== term) return { term, sinceMs: view.nowMs, end: null };
  return ballot.end === null ? { ...ballot, end: walEndSince(view, ballot.sinceMs) } : ballot;
}

/** A restarted standby shows less than it has acknowledged, until it has replayed its own `pg_wal`. */
function walEndSince({ local }: View, sinceMs: number): WalEnd | null {
  const look = freshLook(local);
  if (look?.role !== 'standby' || look.replaysOwnWal === true || (local.lookedAtMs ?? -Infinity) < sinceMs) return null;
  const position = furthestOf(look);
  return position === null ? null : { timeline: look.timeline, position };
}
