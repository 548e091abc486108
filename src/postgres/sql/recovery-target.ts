import * as z from 'zod';
import { oneRow, type Statement } from '../connection/statement.ts';

const row = z.object({
  /** Empty = there is none, or the server is older than PostgreSQL 12. */
  restoreCommand: z.string(),
  isLatest: z.boolean(),
  /** The timeline that a standby streams; null = it does not. */
  timeline: z.number().nullable(),
  replayedLsn: z.string().nullable(),
});

export type RecoveryTarget = z.infer<typeof row>;

/** The target to which a standby would recover after its next start. */
export function recoveryTarget(): Statement<RecoveryTarget> {
  return {
    verb: 'read the recovery target',
    text: `
SELECT coalesce(pg_catalog.current_setting('restore_command', true), '') AS "restoreCommand",
  coalesce(pg_catalog.current_setting('recovery_target_timeline', true), '') = 'latest' AS "isLatest",
  (SELECT r.received_tli FROM pg_catalog.pg_stat_wal_receiver r) AS timeline,
  pg_catalog.pg_last_wal_replay_lsn()::text AS "replayedLsn"`,
    values: [],
    read: oneRow(row),
  };
}
