import type { Clock } from '../../base/clock.ts';
import { formatLsn, parseLsn } from '../../domain/lsn.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { historyFileName } from '../files/data-directory.ts';
import { inEnglish, runProgram } from '../control/program.ts';
import type { ServerUser } from '../files/server-user.ts';
import type { RecoveryTarget } from '../sql/recovery-target.ts';
import { switchesIn } from '../sql/timeline-history.ts';

/** How many newer timelines are looked for. PostgreSQL itself has no limit, but so many do not appear between two looks. */
const mostTimelines = 50;

/** Temporary name of the restored file. It is in the data directory, where PostgreSQL runs `restore_command`, too. */
const restored = storedFiles.archivedHistory.name;
const restore = `cd "$1" && eval "$2" > /dev/null 2>&1 && cat ${restored}; rm -f ${restored}; exit 0`;

/**
 * Why a running standby would not start again; null = no obstacle found. At its start PostgreSQL follows the newest
 * timeline in the archive. It fails if that timeline branched off before this server's replay position. A backup that
 * was restored elsewhere, and archives to the same place, leaves such a timeline there.
 */
export async function foreignTimeline(
  target: RecoveryTarget,
  { root, user, clock }: { readonly root: string; readonly user: ServerUser; readonly clock: Clock },
  signal: AbortSignal,
): Promise<string | null> {
  const { restoreCommand, timeline, replayedLsn } = target;
  const replayed = replayedLsn === null ? undefined : parseLsn(replayedLsn);
  if (restoreCommand === '' || timeline === null || replayed === undefined || !target.isLatest) return null;
  let newest = timeline;
  let history = '';
  for (let next = timeline + 1; next <= timeline + mostTimelines; next += 1) {
    const command = withNames(restoreCommand, historyFileName(next), restored);
    const program = { file: '/bin/sh', args: ['-c', restore, 'sh', root, command], user, environment: inEnglish };
    const text = await runProgram(program, clock, signal);
    if (text === '') break;
    [newest, history] = [next, text];
  }
  if (newest === timeline) return null;
  const left = switchesIn(history).find((end) => end.timeline === timeline)?.lsn ?? 0n;
  if (left >= replayed) return null;
  return (
    `it would fail to restart: the archive contains ${historyFileName(newest)}, a timeline that forked off this one at ${formatLsn(left)}, ` +
    `and this server has replayed up to ${formatLsn(replayed)}. A copy of the cluster that was restored elsewhere may have archived ` +
    `it. Remove that file and the WAL of its timeline from the archive`
  );
}

/**
 * A `restore_command` with its placeholders replaced as PostgreSQL does it. `%r` becomes the lowest possible file name,
 * so that a command that cleans up the archive deletes nothing.
 */
export function withNames(command: string, file: string, path: string): string {
  const names: Readonly<Record<string, string>> = { f: file, p: path, r: '0'.repeat(24), '%': '%' };
  return command.replaceAll(/%([fpr%])/g, (_, letter: string) => names[letter] ?? '');
}
