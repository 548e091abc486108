import { equal } from '../../base/equal.ts';
import { dataIdIn, listedDataOf, syncStateIn } from '../../cluster/sync.ts';
import type { ListedData, SyncState } from '../../domain/lead.ts';
import { type Lsn, maxKnownLsn, minLsn } from '../../domain/lsn.ts';
import { furthestOf } from '../../domain/server.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer } from '../../turn/health.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { ownDataReplaced } from '../view/own-data.ts';
import { isReplacedStandby, ownStreamOf } from '../view/replaced-standbys.ts';

/** Adds what is known about the data of each member that this value of the key `sync` names (L9.15). */
export function withListedData(view: View, sync: SyncState): SyncState {
  // The leader of a standby cluster acknowledges no commits, and may be rewound.
  if (sync.leader === null || standbyClusterOf(view) !== null) return sync;
  const entries = [
    [sync.leader, leaderData(view)] as const,
    ...sync.standbys.map((name) => [name, standbyData(view, name)] as const),
  ];
  const data = new Map(entries.filter(([, { id, position }]) => id !== null || position > 0n));
  return data.size === 0 ? sync : { ...sync, data };
}

/** Whether the key must be written for the sake of this data, although it has the right names. */
export function isListedDataDue(view: View, { data }: SyncState): boolean {
  const { keys } = view.consul;
  const { refresh } = view.memory.lead.quorum;
  const isTime = refresh !== undefined && refresh.index === keys?.sync?.modifyIndex;
  return !equal(syncStateIn(keys)?.data, data) && (isTime || ownDataReplaced(view) !== null);
}

/** A leader has replaced data only after an operator's failover. That data is the cluster's from then on. */
function leaderData(view: View): ListedData {
  const look = freshLook(view.local);
  const before = ownDataReplaced(view) === null ? listedDataOf(view.consul.keys, view.self.name) : null;
  const id = answeringServer(view.local)?.dataId ?? null;
  return advanced(before, id, look?.replayedLsn ?? recordEnd(look?.flushedLsn));
}

function standbyData(view: View, name: string): ListedData {
  const { keys } = view.consul;
  const { memberStreams } = view.memory.lead;
  const look = freshLook(view.local);
  const before = listedDataOf(keys, name);
  // What an inherited member has beyond this server's WAL is lost when it is rewound.
  if (look?.role === 'standby' && before !== null) {
    const end = furthestOf(look);
    return end === null ? before : { ...before, position: minLsn(before.position, end) };
  }
  const row = look === null || isReplacedStandby(view, name) ? null : ownStreamOf(look, memberStreams, name);
  if (row?.state !== 'streaming') return advanced(before, null, 0n);
  return advanced(before, dataIdIn(keys, name), maxKnownLsn(recordEnd(row.flushLsn), row.replayLsn));
}

/** While a member stays listed, its identifier never changes and its position never goes back. */
function advanced(before: ListedData | null, id: string | null, position: Lsn): ListedData {
  return { id: before?.id ?? id, position: maxKnownLsn(position, before?.position) };
}

/** The smallest WAL page that PostgreSQL can be built with, and the longest page header. */
const pageBytes = 1_024n;
const pageHeaderBytes = 40n;

/**
 * A flushed position, if it is the end of a record; otherwise 0. WAL is flushed and sent up to the end of a record or of a page.
 * After a restart a server reports only complete records, so it would not reach a position inside one.
 */
function recordEnd(flushed: Lsn | undefined): Lsn {
  return flushed !== undefined && flushed % pageBytes > pageHeaderBytes ? flushed : 0n;
}
