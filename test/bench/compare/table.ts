import { seriesOf, valueOf } from '../../support/figures/statistics.ts';
import { formatSample, formatSeries, markdown, seriesLegend } from '../../support/figures/table.ts';
import { busyContenders } from './busy/contenders.ts';
import { loadOf } from './busy/rows.ts';
import { busySections } from './busy/sections.ts';
import { contenders, type AnyContenderName } from './contenders.ts';
import { samplesOf, type Result } from './results.ts';
import { resultsOf, sectionsOf, withResults, type Line, type Section } from './sections.ts';
import { situationContenders } from './situations/contenders.ts';
import { situationSections } from './situations/sections.ts';
import { situations } from './situations/situations.ts';

type Columns = Readonly<Partial<Record<AnyContenderName, { readonly title: string }>>>;

const plural = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

function cell(all: readonly Result[], section: Section, line: Line, contender: AnyContenderName): string {
  const { kind = section.kind } = line;
  if (!line.contenders.includes(contender)) return '–';
  const results = resultsOf(all, line, contender);
  const samples = samplesOf(results, line.figure);
  const failed = results.filter(({ failure, figures }) => failure !== undefined && !(line.figure in figures)).length;
  // A run without samples of a figure that it has: the event, such as a loss or an alert, did not happen.
  const absent = results.some(({ figures }) => line.figure in figures) && line.kind !== undefined;
  if (samples.length === 0) return failed > 0 ? 'failed' : absent ? 'none' : 'not run';
  const total = samples.reduce<number>((sum, sample) => sum + valueOf(sample), 0);
  const text = {
    measure: formatSeries(seriesOf(samples)),
    count: formatSeries(seriesOf(samples), true),
    total: `${formatSample(total, true)} in ${plural(samples.length, 'run')}`,
    answer: samples.length > 1 ? `in ${total} of ${samples.length} runs` : total > 0 ? 'yes' : 'no',
  }[kind];
  return failed === 0 ? text : `${text}; ${failed} failed`;
}

/** What the figures were measured with. A resumed run can have several of each. */
function conditions(results: readonly Result[], columns: Columns): string[] {
  const distinct = (of: (result: Result) => string | readonly string[]): string[] => [...new Set(results.flatMap(of))];
  const failures = distinct(({ contender, row, failure }) =>
    failure === undefined ? [] : `Failed: ${columns[contender]!.title}, \`${row}\`: ${failure}.`,
  );
  const remarks = distinct(({ contender, row, remark }) =>
    remark === undefined ? [] : `${columns[contender]!.title}, \`${row}\`: ${remark}.`,
  );
  return [
    `Figures: ${seriesLegend}.`,
    `Command: ${distinct(({ environment }) => `\`${environment.command}\``).join(', then ')}.`,
    `Hardware: ${distinct(({ environment }) => environment.hardware).join('; ')}.`,
    `Versions: ${distinct(({ environment }) => environment.versions).join(', ')}.`,
    `Load average during a run: ${formatSeries(seriesOf(results.map(({ meanLoad }) => meanLoad)))}.`,
    ...remarks,
    ...failures,
  ];
}

function tableOf(results: readonly Result[], sections: readonly Section[], corner: string, columns: Columns): string {
  const names = Object.keys(columns) as AnyContenderName[];
  const rows = sections.flatMap((section) => [
    [`**${section.title}**`],
    ...section.lines.map((line) => [line.title, ...names.map((name) => cell(results, section, line, name))]),
  ]);
  const notes = conditions(results, columns).map((text) => `- ${text}`);
  return `${markdown([corner, ...names.map((name) => columns[name]!.title)], rows)}\n\n${notes.join('\n')}\n`;
}

/** Each is null without results. The situations and the busy rows have other contenders, and so tables of their own. */
export function tablesOf(
  results: readonly Result[],
): Readonly<Record<'comparison' | 'situations' | 'busy', string | null>> {
  const played = results.filter(({ row }) => row in situations);
  const busy = results.filter(({ row }) => loadOf(row) !== null);
  const others = results.filter((one) => !played.includes(one) && !busy.includes(one));
  const busyColumns = Object.entries(busyContenders).filter(([name]) =>
    busy.some(({ contender }) => contender === name),
  );
  return {
    comparison: others.length === 0 ? null : tableOf(others, sectionsOf(others), 'lower is better', contenders),
    situations:
      played.length === 0
        ? null
        : tableOf(played, withResults(situationSections, played), 'situation', situationContenders),
    busy: busy.length === 0 ? null : tableOf(busy, busySections(busy), 'busy primary', Object.fromEntries(busyColumns)),
  };
}

export function comparisonTable(results: readonly Result[]): string {
  if (results.length === 0) return 'Nothing has been measured.\n';
  return Object.values(tablesOf(results))
    .filter((table) => table !== null)
    .join('\n');
}

/** One run, for the log. */
export function summaryOf({ contender, row, figures, failure, findings = [], logs }: Result): string {
  const medians = Object.entries(figures).flatMap(([name, samples]) =>
    samples.length === 0 ? [] : `${name} ${formatSample(seriesOf(samples).median, samples.every(Number.isInteger))}`,
  );
  const notes = [failure ?? [], findings, logs === undefined ? [] : `logs are in ${logs}`].flat();
  return [`${contender} ${row}: ${medians.join(', ')}`, ...notes].join('\n  ');
}
