import { valueOf, type Sample, type Series } from './statistics.ts';

/** With fewer samples, the 95th percentile is the maximum. */
const samplesForP95 = 20;

/** Explains the text of `formatSeries`. */
export const seriesLegend = `median (range, p95 from ${samplesForP95} samples, n samples)`;

/** Two decimals below 1, one below 100; a count has none, unless it is the mean of two. */
export function formatSample(sample: Sample, isCount = false): string {
  const value = valueOf(sample);
  const digits = value >= 99.95 ? 0 : isCount || value >= 0.995 ? 1 : 2;
  const text = value.toLocaleString('en-US', {
    minimumFractionDigits: isCount || typeof sample !== 'number' ? 0 : digits,
    maximumFractionDigits: digits,
  });
  return typeof sample === 'number' ? text : `over ${text}`;
}

/** A single sample stands alone. */
export function formatSeries({ samples, min, median, p95, max }: Series<Sample>, isCount = false): string {
  const text = (sample: Sample): string => formatSample(sample, isCount);
  if (samples === 1) return text(median);
  const range = `${text(min)} to ${text(max)}, ${samples < samplesForP95 ? '' : `p95 ${text(p95)}, `}`;
  return `${text(median)} (${text(min) === text(max) ? '' : range}n=${samples})`;
}

/** Null is a dash: the figure does not apply. */
export type Cell = string | number | null;

/** Markdown, with the columns aligned for a terminal. A short row ends in empty cells. */
export function markdown(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map((row) => row.map((cell) => (typeof cell === 'number' ? formatSample(cell) : (cell ?? '–'))));
  const widths = head.map((title, column) =>
    Math.max(3, title.length, ...texts.map((row) => row[column]?.length ?? 0)),
  );
  return [head, widths.map((width) => '-'.repeat(width)), ...texts]
    .map((row) => `| ${widths.map((width, column) => (row[column] ?? '').padEnd(width)).join(' | ')} |`)
    .join('\n');
}
