import { concernText, healthWord } from '../../agent/plan/assessment-words.ts';
import { assess } from '../../cluster/assessment.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { writeTimestamp } from '../../domain/timestamp.ts';
import type { Format } from '../arguments/display-options.ts';
import { warnIfNoKeys, withCluster } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { adviceLines } from '../terminal/advice-lines.ts';
import { toJson } from '../terminal/json.ts';
import { formatted } from '../terminal/table-format.ts';
import { type Fitting, noteLines, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { watched } from '../terminal/watching.ts';
import { type ClusterSummary, summarize } from './cluster-summary.ts';
import { changesIn, memberRecords, memberTable } from './member-rows.ts';
import { repeatsLoss } from './repeats.ts';
import { asTree } from './topology.ts';

export interface ListOptions {
  readonly clusters: readonly AccessOptions[];
  /** All that is known, for programs. */
  readonly json: boolean;
  readonly format: Format;
  /** Each member below the one that it streams from (`slotkeeper topology`). */
  readonly isTree: boolean;
  readonly isExtended: boolean;
  readonly withTime: boolean;
  /** Null = once. */
  readonly everySeconds: number | null;
}

/** `slotkeeper list`: the members of the clusters, and everything that is wrong with them. */
export function list(options: ListOptions, terminal: Terminal): Promise<ExitCode> {
  const { clusters, json, format, isTree, isExtended, withTime, everySeconds } = options;
  return watched(everySeconds, terminal, async (screen) => {
    const summaries: ClusterSummary[] = [];
    for (const cluster of clusters) {
      const summary = await withCluster(cluster, screen, (reading) => {
        const { access, keys, configProblems } = reading;
        const all = summarize(access.scope, keys, configProblems);
        if (format !== 'pretty') warnIfNoKeys(reading, screen);
        const repeats = new Set(
          assess(keys)
            .concerns.filter((it, at) => !json && (at === 0 || repeatsLoss(keys, it)))
            .map(concernText),
        );
        const problems = all.problems.filter((text) => !repeats.has(text));
        return { ...all, problems, members: isTree ? asTree(all.members, keys) : all.members };
      });
      summaries.push(summary);
    }
    const lines = json
      ? summaries.map(toJson)
      : format === 'pretty'
        ? summaries.flatMap((summary) => listLines(summary, screen, isExtended))
        : formatted(memberRecords(summaries, isExtended), format, screen);
    if (withTime && !json && format === 'pretty') screen.out(writeTimestamp(Date.now()));
    for (const line of lines) screen.out(line);
    return exitCodes.ok;
  });
}

export function listLines(summary: ClusterSummary, fitting: Fitting, isExtended = false): readonly string[] {
  return [
    ...tableLines(memberTable(summary, isExtended), fitting),
    ...(summary.pause ? [' Maintenance mode: on'] : []),
    ...(summary.progress ?? []).flatMap(({ summary: text }) => noteLines(' ', text, fitting)),
    ...laterIn(summary).flatMap((text) => noteLines(' ', text, fitting)),
    ...(summary.health === 'ok' ? [] : adviceLines(' ', `${healthWord(summary)}: ${summary.headline}`, fitting)),
    ...summary.problems.flatMap((problem) => noteLines(' ! ', problem, fitting, 'red')),
  ];
}

/** What is scheduled, and which restarts are pending. */
function laterIn({ scheduled_switchover, members }: ClusterSummary): readonly string[] {
  const { at, from, to, site } = scheduled_switchover ?? {};
  const names = [
    from === undefined ? '' : ` from ${from}`,
    to === undefined ? '' : ` to ${to}`,
    site === undefined ? '' : ` to the site ${site}`,
  ].join('');
  const switchover = at === undefined ? [] : [`Switchover scheduled at: ${at}${names}`];
  const restarts = members.flatMap((member) => {
    const { name, pending_restart, scheduled_restart } = member;
    const changes = changesIn(member);
    return [
      ...(scheduled_restart === undefined ? [] : [`Restart of ${name} scheduled at: ${scheduled_restart}`]),
      ...(pending_restart ? [`Restart pending on: ${name}${changes === '' ? '' : ` (${changes})`}`] : []),
    ];
  });
  return [...switchover, ...restarts];
}
