import { seriesOf, valueOf } from '../../support/figures/statistics.ts';
import { formatSample, formatSeries, markdown, seriesLegend } from '../../support/figures/table.ts';
import { contenderNames, contenders, type ContenderName } from './contenders.ts';
import { samplesOf, type Result } from './results.ts';
import { resultsOf, sectionsOf, type Line, type Section } from './sections.ts';

const plural = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

function cell(all: readonly Result[], { kind }: Section, line: Line, contender: ContenderName): string {
  if (!line.contenders.includes(contender)) return '–';
  const results = resultsOf(all, line, contender);
  const samples = samplesOf(results, line.figure);
  const failed = results.filter(({ failure, figures }) => failure !== undefined && !(line.figure in figures)).length;
  if (samples.length === 0) return failed > 0 ? 'failed' : 'not run';
  const total = samples.reduce<number>((sum, sample) => sum + valueOf(sample), 0);
  const text =
    kind === 'total'
      ? `${formatSample(total, true)} in ${plural(samples.length, 'run')}`
      : formatSeries(seriesOf(samples), kind === 'count');
  return failed === 0 ? text : `${text}; ${failed} failed`;
}

/** What the figures were measured with. A resumed run can have several of each. */
function conditions(results: readonly Result[]): string[] {
  const distinct = (of: (result: Result) => string | readonly string[]): string[] => [...new Set(results.flatMap(of))];
  const failures = distinct(({ contender, row, failure }) =>
    failure === undefined ? [] : `Failed: ${contenders[contender].title}, \`${row}\`: ${failure}.`,
  );
  const remarks = distinct(({ contender, row, remark }) =>
    remark === undefined ? [] : `${contenders[contender].title}, \`${row}\`: ${remark}.`,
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

export function comparisonTable(results: readonly Result[]): string {
  if (results.length === 0) return 'Nothing has been measured.\n';
  const rows = sectionsOf(results).flatMap((section) => [
    [`**${section.title}**`],
    ...section.lines.map((line) => [line.title, ...contenderNames.map((name) => cell(results, section, line, name))]),
  ]);
  const head = ['lower is better', ...contenderNames.map((name) => contenders[name].title)];
  const notes = conditions(results).map((text) => `- ${text}`);
  return `${markdown(head, rows)}\n\n${notes.join('\n')}\n`;
}

/** One run, for the log. */
export function summaryOf({ contender, row, figures, failure, findings = [], logs }: Result): string {
  const medians = Object.entries(figures).flatMap(([name, samples]) =>
    samples.length === 0 ? [] : `${name} ${formatSample(seriesOf(samples).median, samples.every(Number.isInteger))}`,
  );
  const notes = [failure ?? [], findings, logs === undefined ? [] : `logs are in ${logs}`].flat();
  return [`${contender} ${row}: ${medians.join(', ')}`, ...notes].join('\n  ');
}
