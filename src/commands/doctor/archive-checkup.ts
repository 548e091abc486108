import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { redact } from '../../base/redact.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { describeForeignTimeline, type ForeignTimeline, foreignTimelineFix } from '../../domain/foreign-timeline.ts';
import { defaultWalSegmentBytes } from '../../domain/server.ts';
import { workOn } from '../../manage/postgres/conf/work-on.ts';
import { archiveCommands } from '../../manage/postgres/wal/archive-commands.ts';
import { archivedForeignTimeline, type ArchiveHoles, archiveHoles } from '../../manage/postgres/wal/archive-holes.ts';
import { connect } from '../../postgres/connection/client.ts';
import { localAddress } from '../../postgres/connection/local-address.ts';
import { historyFileName } from '../../postgres/files/data-directory.ts';
import { serverUserOf } from '../../postgres/files/server-user.ts';
import { recoveryTarget } from '../../postgres/sql/recovery-target.ts';
import { foreignTimelineIn, historyFetcher, type TimelinePosition } from '../../postgres/wal/archive-timeline.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { Finding } from './checkup.ts';
import type { Skip } from './skipped.ts';

const subject = 'archived timelines';
const timeouts = { connectTimeoutMs: 5_000, statementTimeoutMs: 5_000 };
const archiveMs = 20_000;

/** Whether a restore reaches this server's timeline, and stays on it. Never rejects. */
export async function archiveFindings(
  config: AgentConfig,
  view: View,
  skip: Skip,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const look = freshLook(view.local);
  if (look === null) return [];
  const { timeline } = look;
  const position = { timeline, replayed: look.role === 'primary' ? null : (look.replayedLsn ?? 0n) };
  const findings = (foreign: ForeignTimeline | null): readonly Finding[] =>
    foreign === null
      ? []
      : [
          {
            member: config.name,
            subject,
            state: 'error',
            found: describeForeignTimeline(foreign),
            fix: foreignTimelineFix,
          },
        ];
  try {
    const { managedServerSettings, systemClock } = await import('../../agent/ports.ts');
    const settings = managedServerSettings(config);
    if (settings === null) return findings(await foreignOfUnmanaged(config, position, systemClock, signal));
    const work = await workOn(settings);
    const foreign = await archivedForeignTimeline(work, await archiveCommands(work, signal), position, signal);
    if (foreign !== null || timeline === 1) return findings(foreign);
    const line = { timeline, segmentBytes: look.settings.walSegmentBytes ?? defaultWalSegmentBytes };
    return holeFindings(config.name, timeline, await archiveHoles(work, line, signal), skip);
  } catch (error) {
    skip({ subject, why: redact(describeError(error)), fix: null });
    return [];
  }
}

/** Only the running server knows the `restore_command` here. */
async function foreignOfUnmanaged(
  { postgresql }: AgentConfig,
  position: TimelinePosition,
  clock: Clock,
  signal: AbortSignal,
): Promise<ForeignTimeline | null> {
  const root = postgresql.dataDir;
  const connection = await connect(localAddress(postgresql), postgresql.credentials, timeouts, signal);
  const { restoreCommand } = await connection.run(recoveryTarget(), signal).finally(() => connection.close());
  if (restoreCommand === '') return null;
  const place = { root, user: await serverUserOf(root, null), clock };
  return foreignTimelineIn(historyFetcher(restoreCommand, place, withTimeout(signal, archiveMs)), position);
}

function holeFindings(member: string, timeline: number, holes: ArchiveHoles, skip: Skip): readonly Finding[] {
  const finding = (state: Finding['state'], found: string, fix: string | null): readonly Finding[] => [
    { member, subject, state, found, fix },
  ];
  switch (holes.kind) {
    case 'no_archive':
      return [];
    case 'foreign':
      return finding(
        'error',
        `${historyFileName(timeline)} in the archive differs from this server's, so a restore follows another timeline`,
        'give each cluster its own archive, and take a new backup',
      );
    case 'unknown': {
      const fix = 'set postgresql.recovery_conf.restore_command to a command that reads the archive';
      if (holes.skipped.length === 0) skip({ subject, why: holes.why, fix });
      const found = `a restore stops without an error if the archive lacks ${namesOf(holes.skipped)}, which could not be checked: ${holes.why}`;
      return holes.skipped.length === 0 ? [] : finding('warning', found, fix);
    }
    case 'read':
      return holes.missing.length === 0
        ? finding('ok', `no history file is missing from timeline ${holes.since} to ${timeline}`, null)
        : finding(
            'error',
            `the archive lacks ${namesOf(holes.missing)}, so a restore of an earlier backup stops there without an error`,
            "restart the leader's agent, which adds missing history files or reports why it cannot",
          );
  }
}

function namesOf(timelines: readonly number[]): string {
  const shown = timelines.slice(0, 3).map(historyFileName).join(', ');
  return timelines.length > 3 ? `${shown} and ${timelines.length - 3} more` : shown;
}
