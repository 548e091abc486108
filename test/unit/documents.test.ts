import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, onTestFinished, test } from 'vitest';
import { printedBy } from '../../scripts/package/man-page.ts';
import { copyManual } from '../../scripts/package/manual.ts';
import { decodeAgentConfig } from '../../src/config/agent.ts';
import { brokenLinksBelow, brokenLinksOf } from '../support/docs/links.ts';
import { notPlayed, played } from '../support/docs/not-run.ts';
import { missingIn } from '../support/docs/page.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const pagesIn = (folder: string): readonly string[] =>
  readdirSync(join(root, folder)).flatMap((name) => (name.endsWith('.md') ? `${folder}/${name}` : []));
const pages = [
  'README.md',
  'compose/README.md',
  'consul/KEYS.md',
  'src/README.md',
  'src/slots/WAL-SKIP.md',
  'src/manage/LEASE.md',
  'src/commands/drill/DRILL.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...pagesIn('docs'),
  ...pagesIn('development'),
];
const textOf = (page: string): string => readFileSync(join(root, page), 'utf8');

describe.each(pages)('%s', (page) => {
  test('leads to pages and headings that are there', () => {
    expect(brokenLinksOf(root, page)).toEqual([]);
  });

  test('names source files that are there', () => {
    const paths = textOf(page).match(/(?<=`)(?:src|test|scripts)\/[\w./-]+(?=`)/g) ?? [];
    expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  });

  test('names commands and options that are there', async () => {
    const text = textOf(page).replaceAll('\\\n', ' ');
    const calls = [...text.matchAll(/(?:`|^ {4,}|exec node\d |-- )slotkeeper ([a-z][a-z-]*)([^`\n]*)/gm)];
    for (const [call, command = '', rest = ''] of calls) {
      const help = await printedBy([command, '--help'], 100);
      expect(help, call).toContain(`slotkeeper ${command}`);
      const options = rest.match(/(?<= )--?[a-z][a-z-]*/g) ?? [];
      for (const option of options) expect(help, call).toMatch(new RegExp(`(?<![\\w-])${option}(?![\\w-])`));
    }
  });

  test('shows files with which an agent starts', () => {
    const files = [...textOf(page).matchAll(/^ *```yaml\n(.*?)^ *```$/gms)].map(([, yaml = '']) => yaml);
    for (const file of files) expect(decodeAgentConfig(file, {})).not.toHaveProperty('problems');
  });
});

test('the packaged manual has the settings reference and the changelog, and all its links work', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await copyManual(root, folder);
  expect(readdirSync(folder)).not.toContain('development');
  expect(['docs/settings.md', 'CHANGELOG.md'].filter((page) => !existsSync(join(folder, page)))).toEqual([]);
  expect(brokenLinksBelow(folder), 'packages have no source files: name them in backticks, without a link').toEqual([]);
});

test('each page of the first steps links to the next, and together they stay short', () => {
  const path = [...textOf('docs/README.md').matchAll(/^\d\. \[.+?\]\((.+?)\)/gm)].map(([, to = '']) =>
    join('docs', to),
  );
  const steps = path.map((page) => /^(.*)^Next: \[[^\]]+\]\((.+?)\)\.$/ms.exec(textOf(page)) ?? []);
  const next = steps.map(([, , to = ''], at) => join(path[at] ?? '', '..', to));
  expect(next).toEqual([...path.slice(1), 'docs/README.md']);
  const words = steps.flatMap(([, text = '']) => text.match(/\S*\w\S*/g) ?? []);
  expect(words.length).toBeGreaterThan(3_000);
  expect(words.length).toBeLessThan(4_400);
});

test('each document is typed from by test:docs, or says there why not', () => {
  const documents = pages.filter((page) => page === 'README.md' || page.startsWith('docs/'));
  expect([...played, ...Object.keys(notPlayed)].sort()).toEqual(documents.sort());
});

test('an answer is what a page shows when only numbers, positions and widths differ', () => {
  const answer = '| orders | node1 | 0/3000B08 |   0 |\n| orders | node2 | ready     |  12 |\n';
  const [first, second] = ['  | orders | node1 | 0/17 | 5 |', '  | orders | node2 | ready | 0 |'];
  expect(missingIn(answer, [first, second])).toEqual([]);
  expect(missingIn(answer, [second, first])).toEqual([first]);
  expect(missingIn(answer, ['| orders | node3 | ready | 0 |'])).toHaveLength(1);
  expect(missingIn(answer, ['| orders | node2 | …'])).toEqual([]);
});

test('docs/consumers.md leads to every sample, and shows the subscription as it was tested', () => {
  const page = textOf('docs/consumers.md');
  const samples = readdirSync(join(root, 'docs/consumers'));
  expect(samples.filter((name) => !page.includes(`](consumers/${name})`))).toEqual([]);
  const [shown = ''] = /^ {4}CREATE SUBSCRIPTION.*?;$/ms.exec(page) ?? [];
  expect(textOf('docs/consumers/subscription.sql')).toContain(shown.replaceAll(/^ {4}/gm, ''));
  expect(shown).not.toBe('');
});
