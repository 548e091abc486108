import { describeError } from '../../base/errors.ts';
import { redact } from '../../base/redact.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { defaultWalSegmentBytes } from '../../domain/server.ts';
import { type ArchiveHoles, archiveHoles } from '../../postgres/wal/archive-holes.ts';
import { workOn } from '../../postgres/conf/work-on.ts';
import { historyFileName } from '../../postgres/files/data-directory.ts';
import { freshLook } from '../../view/select.ts';
import type { View } from '../../view/view.ts';
import type { Finding } from './checkup.ts';
import type { Skip } from './skipped.ts';

const subject = 'archived timelines';

/** Whether a restore reaches the timeline of a managed server. Never rejects. */
export async function archiveFindings(
  config: AgentConfig,
  view: View,
  skip: Skip,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const look = freshLook(view.local);
  if (look === null || look.timeline === 1) return [];
  try {
    const { managedServerSettings } = await import('../../ports.ts');
    const settings = managedServerSettings(config);
    if (settings === null) return [];
    const line = { timeline: look.timeline, segmentBytes: look.settings.walSegmentBytes ?? defaultWalSegmentBytes };
    return holeFindings(config.name, look.timeline, await archiveHoles(await workOn(settings), line, signal), skip);
  } catch (error) {
    skip({ subject, why: redact(describeError(error)), fix: null });
    return [];
  }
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
