import { serverIdentifier, sql, typed } from '../../base/command.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { freshLook } from '../../view/select.ts';
import { passingOf } from '../../view/slots/positions.ts';
import type { View } from '../../view/view.ts';
import type { Intent } from '../intent.ts';
import { act } from '../intent.ts';
import { walReserveProblems } from './wal-reserve.ts';

/**
 * Moves a new primary's WAL beyond every position that consumers of the former primary have read. Only then clients may write
 * (S9).
 */
export function planPositions(view: View): readonly Intent[] {
  const passing = passingOf(view);
  if (passing.kind === 'due') return [act({ kind: 'pass_positions', beyond: passing.beyond })];
  return freshLook(view.local)?.settings.closedToWriters === true && freshLook(view.local)?.role === 'primary'
    ? [act({ kind: 'pass_positions', beyond: null })]
    : [];
}

export function positionProblems(view: View): readonly Problem[] {
  const passing = passingOf(view);
  if (passing.kind !== 'impossible') return walReserveProblems(view);
  const what =
    `consumers of the former primary may have read up to ${formatLsn(passing.beyond)}, and miss what this server writes until its WAL ` +
    `gets there. The WAL cannot be advanced: ${sentenceOf(passing.why)}`;
  const privileges = freshLook(view.local)?.privileges;
  const grant =
    privileges?.switchWal === false
      ? `${typed(sql`GRANT EXECUTE ON FUNCTION pg_switch_wal(), pg_create_restore_point(text) TO ${serverIdentifier(privileges.role)};`)} and `
      : '';
  const fix =
    passing.why.code === 'skip_exceeds_limit'
      ? 'raise max_slot_wal_keep_size'
      : passing.why.code === 'skip_exceeds_disk'
        ? 'free disk space for pg_wal'
        : `${grant}give the consumers that have read since the failover new slots and a new snapshot`;
  return [{ code: 'consumers_ahead', severity: 'error', what, fix }];
}
