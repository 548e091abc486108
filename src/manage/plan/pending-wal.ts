import type { DiscardOptions, DiskState } from '../../domain/disk.ts';
import { isAboutForeignTimeline } from '../../domain/foreign-timeline.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { foreignBecause } from '../../turn/refusal.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { relationOnDisk } from './history-relation.ts';

/**
 * Archives the WAL that this server left unarchived as a primary, once it is known to belong to the cluster's history. A primary
 * also adds what the archive lacks of earlier timelines, and keeps checking that it has no newer one.
 */
export function planPendingWal(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  const hasRejoined = look?.role === 'primary' || look?.receiver?.status === 'streaming';
  const isDue = view.memory.lead.data.mayHavePendingWal || isCheckDue(view);
  return isDue && hasRejoined && !view.running.has('server') ? [act({ kind: 'archive_wal' })] : [];
}

const checkEveryMs = 300_000;
/** A member that does not stream may have been promoted, or may be failing to start on a foreign timeline. */
const suspiciousEveryMs = 10_000;

function isCheckDue(view: View): boolean {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || look.settings.isArchiving !== true) return false;
  const isSuspicious = [...(view.consul.keys?.members ?? [])].some(
    ([name, { value }]) => name !== view.self.name && value?.replicationState !== 'streaming',
  );
  const checkedAtMs = view.memory.lead.data.archiveCheckedAtMs ?? -Infinity;
  return (
    view.failures.has('archive_wal') || view.nowMs - checkedAtMs >= (isSuspicious ? suspiciousEveryMs : checkEveryMs)
  );
}

export function pendingWalProblems(failures: View['failures']): readonly Problem[] {
  const failure = failures.get('archive_wal');
  if (failure === undefined) return [];
  if (isAboutForeignTimeline(failure.message))
    return [
      {
        code: 'wal_not_archived',
        subject: 'foreign timeline',
        severity: 'error',
        what: failure.message,
        fix: hints.wal_not_archived.foreign,
      },
    ];
  const what = `the WAL archive is incomplete: ${failure.message}`;
  const fix = hints.wal_not_archived.incomplete;
  return [{ code: 'wal_not_archived', severity: 'warning', what, fix }];
}

/** Only WAL on a timeline of the leader's history may be archived: other files could take the names of the leader's. */
export function discardOptions(view: View, disk: DiskState): DiscardOptions {
  if (disk.kind !== 'cluster') return {};
  const relation = relationOnDisk(view, disk);
  const isOfHistory = relation.kind === 'on_it' || relation.why.code === 'wal_beyond_switch';
  return isOfHistory && foreignBecause(view, disk.control.systemIdentifier) === null ? {} : { hasStrayWal: true };
}
