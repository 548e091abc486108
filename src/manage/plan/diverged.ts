import { backoffMs, type BackoffPolicy, fractionOf } from '../../base/backoff.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { DiskState } from '../../domain/disk.ts';
import type { Reason } from '../../domain/reason.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf } from '../../turn/select.ts';
import type { Failure, View } from '../../turn/view.ts';
import { clusterPostgresOf } from './cluster-postgres.ts';
import type { HistoryRelation } from './history-relation.ts';
import { discardOptions } from './pending-wal.ts';
import { remoteLine } from './remote-line.ts';
import { cloneSource, leaderSource, remoteSource } from './source.ts';

type Cluster = Extract<DiskState, { kind: 'cluster' }>;
type Diverged = Extract<HistoryRelation, { kind: 'diverged' }>;

/** What to do with data that has diverged from the leader's timeline history: pg_rewind, or a fresh copy. */
export type Remedy = { readonly kind: 'rewind' | 'remove' } | { readonly kind: 'nothing'; readonly why: Reason };

/** The wait after a rewind that succeeded but did not let the server stream. The next one may not help either. */
const again: BackoffPolicy = { firstMs: 10_000, factor: 2, maxMs: 600_000 };

/** Whether a rewind has failed because of the data. An unreachable source or a refused login says nothing about it. */
export function isDueToData({ trouble }: Failure): boolean {
  return trouble === 'other';
}

export function remedyFor(view: View, disk: Cluster, { isAmbiguous }: Diverged): Remedy {
  const config = configOf(view);
  if (config === null) return { kind: 'nothing', why: { code: 'no_config' } };
  const { usePgRewind, removeDataOnRewindFailure, removeDataOnDivergedTimelines } = clusterPostgresOf(view, config);
  // pg_rewind relies on the timelines, which are not reliable here.
  if (isAmbiguous) return { kind: 'remove' };
  const canRewind = usePgRewind && disk.control.isRewindable;
  const failure = view.failures.get('rewind');
  const isRejected = failure !== undefined && isDueToData(failure);
  if (canRewind && !(isRejected && removeDataOnRewindFailure)) return { kind: 'rewind' };
  if (canRewind || removeDataOnDivergedTimelines) return { kind: 'remove' };
  return { kind: 'nothing', why: { code: usePgRewind ? 'rewind_needs_hints' : 'rewind_off' } };
}

/** Whether the configuration allows any repair of diverged data. */
export function isMendable(view: View): boolean {
  const config = configOf(view);
  if (config === null) return false;
  const { usePgRewind, removeDataOnDivergedTimelines } = clusterPostgresOf(view, config);
  return usePgRewind || removeDataOnDivergedTimelines;
}

/** Data is removed or rewound only when there is a server to copy from. */
export function planDiverged(view: View, disk: Cluster, relation: Diverged): readonly Intent[] {
  const remedy = remedyFor(view, disk, relation);
  const { why: cause } = relation;
  if (remedy.kind === 'nothing') return [hold('server', { code: 'diverged_unmended', cause, obstacle: remedy.why })];
  const source = standbyClusterOf(view) === null ? leaderSource(view) : remoteSource(view);
  const leader = (view.consul.keys === null ? null : leaderName(view.consul.keys)) ?? '?';
  if (source === null) return [hold('server', { code: 'diverged_without_source', cause, leader })];
  // A remote standby may merely not have reached this timeline yet.
  if (remoteLine(view)?.isPrimary === false && cause.code === 'other_history' && cause.timeline > cause.leading)
    return [hold('server', { code: 'diverged_without_source', cause, leader: source.source.member })];
  const options = discardOptions(view, disk);
  if (remedy.kind === 'remove')
    return [act({ kind: 'remove_data', why: cause, source: (cloneSource(view) ?? source).source, ...options })];
  const { rewound } = view.memory.lead.data;
  const notBeforeMs = rewound === null ? 0 : rewound.atMs + backoffMs(again, rewound.count, fractionOf(view.self.name));
  if (view.nowMs < notBeforeMs) return [hold('server', { code: 'rewound_in_vain', cause })];
  const restoreCommand = standbyClusterOf(view)?.recovery['restore_command'];
  return [act({ kind: 'rewind', ...source, ...options, ...(restoreCommand === undefined ? {} : { restoreCommand }) })];
}
