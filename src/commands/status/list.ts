import { concernText, healthWord } from '../../agent/plan/assessment-words.ts';
import { assess } from '../../cluster/assessment.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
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
import { type ClusterSummary, type MemberSummary, summarize } from './cluster-summary.ts';
import { changesIn, memberRecords, memberTable } from './member-rows.ts';
import { repeatsLoss } from './repeats.ts';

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

/**
 * The members as a tree, with indented names: the leader, below it the members that stream from it, and so on. If a
 * member does not publish its upstream, that is its tag `replicatefrom`, as in patronictl, or else the leader.
 */
export function asTree(members: readonly MemberSummary[], keys: ClusterKeys): readonly MemberSummary[] {
  const leader = leaderName(keys);
  const names = new Set(members.map(({ name }) => name));
  const parentOf = (name: string): string | null => {
    const member = keys.members.get(name)?.value ?? null;
    const parent = member?.extras?.upstream ?? member?.tags.replicatefrom ?? null;
    return parent !== null && parent !== name && names.has(parent) ? parent : leader;
  };
  const shown = new Set<string>();
  const below = (parent: string | null, level: number): readonly MemberSummary[] =>
    members
      .filter(({ name }) => name !== leader && parentOf(name) === parent)
      .flatMap((member) => withChildren(member, level));
  const withChildren = (member: MemberSummary, level: number): readonly MemberSummary[] => {
    if (shown.has(member.name)) return [];
    shown.add(member.name);
    const label = level === 0 ? member.name : `${'  '.repeat(level - 1)}+ ${member.name}`;
    return [{ ...member, label }, ...below(member.name, level + 1)];
  };
  const tree = [
    ...members.filter(({ name }) => name === leader).flatMap((member) => withChildren(member, 0)),
    ...(leader === null ? below(null, 0) : []),
  ];
  // Members that claim to stream from each other are not in the tree.
  return [...tree, ...members.flatMap((member) => withChildren(member, 0))];
}
