import type { DiscardOptions, DiskState } from '../../domain/disk.ts';
import type { Problem } from '../../domain/problem.ts';
import { freshLook } from '../../view/select.ts';
import type { View } from '../../view/view.ts';
import { act, type Intent } from '../intent.ts';
import { foreignBecause } from '../refusal.ts';
import { relationOnDisk } from './history-relation.ts';

/**
 * Archives the WAL that this server left unarchived as a primary, once it is known to belong to the cluster's history. A primary
 * also adds what the archive lacks of earlier timelines.
 */
export function planPendingWal(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  const hasRejoined = look?.role === 'primary' || look?.receiver?.status === 'streaming';
  return view.memory.lead.data.mayHavePendingWal && hasRejoined && !view.running.has('server')
    ? [act({ kind: 'archive_wal' })]
    : [];
}

export function pendingWalProblems(failures: View['failures']): readonly Problem[] {
  const failure = failures.get('archive_wal');
  if (failure === undefined) return [];
  const what = `the WAL archive is incomplete: ${failure.message}`;
  const fix = 'fix the reported cause; files in a spool directory can also be saved elsewhere, and then deleted there';
  return [{ code: 'wal_not_archived', severity: 'warning', what, fix }];
}

/** Only WAL on a timeline of the leader's history may be archived: other files could take the names of the leader's. */
export function discardOptions(view: View, disk: DiskState): DiscardOptions {
  if (disk.kind !== 'cluster') return {};
  const relation = relationOnDisk(view, disk);
  const isOfHistory = relation.kind === 'on_it' || relation.why.code === 'wal_beyond_switch';
  return isOfHistory && foreignBecause(view, disk.control.systemIdentifier) === null ? {} : { hasStrayWal: true };
}
