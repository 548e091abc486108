import { formatLsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { passingOf } from '../view/positions.ts';
import { walReserveProblems } from './wal-reserve.ts';

/**
 * Moves a new primary's WAL beyond every position that consumers of the former primary have read. Only then clients may write
 * (S9).
 */
export function planPositions(view: View): readonly Intent[] {
  const passing = passingOf(view);
  if (passing.kind === 'due') return [act({ kind: 'pass_positions', beyond: passing.beyond })];
  const look = freshLook(view.local);
  const isStillClosed = look?.role === 'primary' && look.settings.closedToWriters;
  return isStillClosed ? [act({ kind: 'pass_positions', beyond: null })] : [];
}

export function positionProblems(view: View): readonly Problem[] {
  const passing = passingOf(view);
  if (passing.kind !== 'impossible') return walReserveProblems(view);
  const what =
    `consumers of the former primary may have read up to ${formatLsn(passing.beyond)}, and miss what this server writes until its WAL ` +
    `gets there. The WAL cannot be advanced: ${sentenceOf(passing.why)}`;
  return [{ code: 'consumers_ahead', severity: 'error', what, fix: fixFor(view, passing.why) }];
}

function fixFor(view: View, obstacle: Reason): Problem['fix'] {
  const { limit, disk, privilege, other } = hints.consumers_ahead;
  if (obstacle.code === 'skip_exceeds_limit') return limit;
  if (obstacle.code === 'skip_exceeds_disk') return disk;
  const privileges = freshLook(view.local)?.privileges;
  return privileges?.switchWal === false ? privilege(siteOf(view), privileges.role) : other;
}
