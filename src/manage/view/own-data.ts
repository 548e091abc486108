import { listedDataOf, replacedBecause } from '../../cluster/sync.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { FoundData } from '../../domain/lead.ts';
import { type Lsn, maxKnownLsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer } from '../../turn/health.ts';
import type { QuorumMemory } from '../../turn/lead-state.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * Why the data here is not what the key `sync` vouches for (L9.14); null = it is, or nothing shows otherwise. `position`: the end
 * of its WAL, if the caller knows it better.
 */
export function ownDataReplaced(view: View, position: Lsn | null = null): Reason | null {
  if (standbyClusterOf(view) !== null || configOf(view)?.lead.synchronousMode === false) return null;
  const { keys } = view.consul;
  const { name } = view.self;
  const { fellShort } = view.memory.lead.quorum;
  const isRemembered = fellShort !== undefined && fellShort.listed === listedDataOf(keys, name)?.position;
  const found = foundData(view);
  return replacedBecause(keys, name, {
    id: found.id,
    position: isRemembered ? fellShort.position : (position ?? found.position),
  });
}

/** A primary that runs on older data soon writes past the listed position, which does not bring the missing commits back. */
export function fellShortAfter(view: View, look: ServerLook): Pick<QuorumMemory, 'fellShort'> {
  const listed = listedDataOf(view.consul.keys, view.self.name)?.position;
  if (listed === undefined) return {};
  const position = look.currentLsn;
  const before = view.memory.lead.quorum.fellShort;
  if (before?.listed === listed) return { fellShort: before };
  return position !== null && position < listed ? { fellShort: { listed, position } } : {};
}

function foundData(view: View): FoundData {
  const look = freshLook(view.local);
  if (look !== null) {
    // A running server that shows no position counts as short of every listed one.
    const position = maxKnownLsn(0n, furthestOf(look), look.ownWalEnd);
    return { id: look.dataId ?? null, position: mayBeOvertaken(view, look) ? null : position };
  }
  const server = answeringServer(view.local);
  const { disk } = view.local;
  if (server !== null || disk?.kind !== 'cluster' || view.running.has('server'))
    return { id: server?.dataId ?? null, position: null };
  const position = disk.control.state === 'shut down' ? disk.control.checkpointLsn : (disk.walEnd ?? null);
  return { id: disk.dataId ?? null, position };
}

/** While a standby streams, the leader may have listed a later position than this poll shows. The leader compares them then. */
function mayBeOvertaken({ consul: { keys }, memory, local, self }: View, look: ServerLook): boolean {
  if (keys === null || look.receiver?.status !== 'streaming') return false;
  const leader = leaderName(keys);
  if (leader !== null) return leader !== self.name;
  return (local.lookedAtMs ?? -Infinity) < (memory.lead.vacant?.sinceMs ?? Infinity);
}
