import { z } from 'zod';
import { seriesOf } from '../figures/statistics.ts';
import { formatSeries, markdown, seriesLegend } from '../figures/table.ts';
import { electionFigure } from './scenarios.ts';
import { tableRows } from './table-rows.ts';

/** One line of results.jsonl. */
export const tableResult = z.object({
  row: z.string(),
  agent: z.string(),
  figures: z.record(z.string(), z.number()),
  primaries: z.array(z.string()).readonly().optional(),
  twoPrimaries: z.boolean().optional(),
  failures: z.array(z.string()).readonly(),
  summary: z.string(),
  logs: z.string().nullish(),
});
export type TableResult = z.infer<typeof tableResult>;

export const idleRow = 'idle';

/** Null if no run has the figure. */
function spread(results: readonly TableResult[], figure: string): string | null {
  const values = results.flatMap(({ figures }) => figures[figure] ?? []);
  return values.length === 0 ? null : formatSeries(seriesOf(values));
}

function cell(results: readonly TableResult[]): string {
  const seconds = spread(results, 's without writes');
  if (seconds === null) return 'not run';
  const stopped = results.filter(({ primaries = [] }) => primaries.length > 1).length;
  const replaced = results.filter(({ primaries }) => new Set(primaries).size > 1).length;
  const election = spread(results, electionFigure);
  return [
    seconds,
    `failover in ${replaced} of ${results.length}`,
    ...(stopped > replaced ? [`primary restarted in ${stopped - replaced}`] : []),
    ...(election === null ? [] : [`Consul's election ${election}`]),
  ].join('; ');
}

/** Patroni is measured, but not held to slotkeeper's budgets. */
export function findingsIn(results: readonly TableResult[]): string[] {
  return results
    .filter(({ agent }) => agent === 'slotkeeper')
    .flatMap(({ row, failures, logs }) => failures.map((text) => `${row}: ${text}${logs == null ? '' : ` (${logs})`}`));
}

export function tableReport(results: readonly TableResult[]): string {
  const idle = results.filter(({ row }) => row === idleRow);
  const trials = results.filter(({ row }) => row !== idleRow);
  const columns = ['slotkeeper', 'patroni'].map((name) => trials.filter(({ agent }) => agent === name));
  const events = tableRows.map(({ name, event }) => [
    event,
    ...columns.map((all) => cell(all.filter(({ row }) => row === name))),
  ]);
  const splits = columns.map((all) => `in ${all.filter(({ twoPrimaries }) => twoPrimaries).length} of ${all.length}`);
  const costs = Object.keys(idle[0]?.figures ?? {}).map((name) => [
    name,
    ...idle.map(({ figures }) => figures[name]?.toFixed(2) ?? null),
  ]);
  const findings = findingsIn(results).map((text) => `- ${text}`);
  const parts = [
    `Seconds without writes: ${seriesLegend}. Load average: ${spread(trials, 'load average') ?? 'unknown'}.`,
    markdown(['event', 'slotkeeper', 'Patroni'], [...events, ['two writable primaries', ...splits]]),
    ...(idle.length === 0 ? [] : [markdown(['idle, per minute', ...idle.map(({ agent }) => agent)], costs)]),
    ...(findings.length === 0 ? [] : ['Findings for slotkeeper:', findings.join('\n')]),
  ];
  return `${parts.join('\n\n')}\n`;
}
