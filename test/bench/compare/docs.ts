import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { comparisonChart } from './chart.ts';
import type { Result } from './results.ts';
import { tablesOf } from './table.ts';

export const chartName = 'comparison.svg';

/** Replaces each marked region of benchmarks.md in `docsFolder` for which there are results, and writes the chart beside it. */
export async function writeDocs(docsFolder: string, results: readonly Result[]): Promise<void> {
  if (results.length === 0) throw new Error('--write-docs needs results, but the folder has none');
  const filepath = join(docsFolder, 'benchmarks.md');
  let page = await readFile(filepath, 'utf8');
  const replace = (region: string, ...parts: readonly string[]): void => {
    const [start, end] = [`<!-- ${region}:start -->`, `<!-- ${region}:end -->`];
    const [from, to] = [page.indexOf(start), page.indexOf(end)];
    if (from < 0 || to < from) throw new Error(`${filepath} must contain ${start} and then ${end}`);
    page = [page.slice(0, from + start.length), ...parts, page.slice(to)].join('\n\n');
  };
  const { comparison, situations, busy } = tablesOf(results);
  if (situations !== null) replace('situations', situations);
  if (busy !== null) replace('busy', busy);
  if (comparison !== null) {
    replace('comparison', `![Chart of the times and costs in the table below](${chartName})`, comparison);
    await writeFile(join(docsFolder, chartName), comparisonChart(results));
  }
  await writeFile(filepath, await format(page, { ...(await resolveConfig(filepath)), filepath }));
}
