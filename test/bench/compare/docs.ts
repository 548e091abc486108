import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { comparisonChart } from './chart.ts';
import type { Result } from './results.ts';
import { comparisonTable } from './table.ts';

export const chartName = 'comparison.svg';
const [start, end] = ['<!-- comparison:start -->', '<!-- comparison:end -->'];

/** Replaces the marked region of benchmarks.md in `docsFolder`, and writes the chart beside it. */
export async function writeDocs(docsFolder: string, results: readonly Result[]): Promise<void> {
  if (results.length === 0) throw new Error('--write-docs needs results, but the folder has none');
  const filepath = join(docsFolder, 'benchmarks.md');
  const page = await readFile(filepath, 'utf8');
  const [from, to] = [page.indexOf(start), page.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`${filepath} must contain ${start} and then ${end}`);
  const picture = `![Chart of the times and costs in the table below](${chartName})`;
  const text = [page.slice(0, from + start.length), picture, comparisonTable(results), page.slice(to)].join('\n\n');
  await writeFile(join(docsFolder, chartName), comparisonChart(results));
  await writeFile(filepath, await format(text, { ...(await resolveConfig(filepath)), filepath }));
}
