import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { releaseItems } from '../../scripts/release/items.ts';
import { openItems, resultTable, type Version } from '../../scripts/release/results.ts';
import { type Selection, selectionOf } from '../../scripts/test-selection.ts';
import { run } from '../sandbox/run.ts';
import { suites } from '../suites.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));

async function filesOf({ extent, vitest }: Selection): Promise<string[]> {
  const list = [join(root, 'node_modules/vitest/vitest.mjs'), 'list', '--filesOnly', ...vitest, '--json'];
  const listed = await run(process.execPath, list, { cwd: root, env: { SLOTKEEPER_TEST_EXTENT: extent } });
  return (JSON.parse(listed) as { file: string }[]).map(({ file }) => relative(join(root, 'test'), file));
}

test('CI runs every file of the tour', async () => {
  const tour = await filesOf(selectionOf([], false));
  expect(tour).toContain('unit/release-check.test.ts');
  expect(await filesOf(selectionOf([], true))).toEqual(expect.arrayContaining(tour));
});

test('the release check selects every test file, once', async () => {
  const selected = await filesOf(selectionOf(['--release'], true));
  const files = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' });
  expect(selected.sort()).toEqual(files.filter((file) => file.endsWith('.test.ts')).sort());
  const required = releaseItems().filter(({ part }) => Object.hasOwn(suites, part));
  expect(required.map(({ name }) => relative('test', name)).sort()).toEqual(selected);
});

test('a part of the release check runs the named suites, with all prerequisites', () => {
  const part = selectionOf(['--release', 'network', 'model'], true);
  expect(part).toMatchObject({ extent: 'release', vitest: ['--project=network', '--project=model'] });
  expect(part.needs).toEqual(expect.arrayContaining(['nftables', 'maven', 'postgresql-15-repmgr']));
});

test.each([
  ['test/suites/drill/running.test.ts', 'drill', 'suite'],
  ['test/suites/network/long/random.test.ts', 'network', 'long'],
  ['./test/cluster/gate.test.ts', 'cluster', 'suite'],
])('the path %s is enough to run that file', (path, suite, extent) => {
  expect(selectionOf([path], false)).toMatchObject({ extent, vitest: [`--project=${suite}`, path] });
});

test('the release check refuses variables that change what the tests do', async () => {
  const command = ['--import=tsx', 'scripts/release/main.ts', 'versions'];
  const running = run(process.execPath, command, { cwd: root, env: { SLOTKEEPER_TEST_PG_MAJORS: '15' } });
  await expect(running).rejects.toThrow(/unset .*SLOTKEEPER_TEST_PG_MAJORS/);
});

test('CI does not install what only the release check needs', () => {
  const { needs } = selectionOf([], true);
  expect(needs).toContain('nftables');
  expect(needs).not.toContain('postgresql-15-repmgr');
});

test('the scheduled workflow runs the checks and every suite, once', () => {
  const workflow = parse(readFileSync(join(root, '.github/workflows/tests.yml'), 'utf8')) as {
    jobs: { long: { strategy: { matrix: { suites: string[] } } } };
  };
  const scheduled = workflow.jobs.long.strategy.matrix.suites.flatMap((part) => part.split(' '));
  expect(scheduled.sort()).toEqual(['checks', 'mutants', ...Object.keys(suites)].sort());
});

describe('the stored results', () => {
  const [before, now] = [
    { tree: 't1', commit: 'c1' },
    { tree: 't2', commit: 'c2' },
  ];
  const items = ['passes', 'fails', 'flaky', 'outdated', 'new'].map((name) => ({ part: 'cluster', name }));
  const result = (version: Version, name: string, hasPassed: boolean, part = 'cluster') => ({
    ...version,
    part,
    name,
    hasPassed,
    seconds: 2,
  });
  const results = [
    result(before, 'outdated', true),
    result(now, 'passes', true),
    result(now, 'fails', true),
    result(now, 'fails', false),
    result(now, 'flaky', false),
    result(now, 'flaky', true),
    result(now, 'new', true, 'versions'),
  ];

  test('count only for the same tree and part', () => {
    expect(openItems(items, results, now).map(({ name }) => name)).toEqual(['fails', 'outdated', 'new']);
  });

  test('show what did not run, and what passed only when repeated', () => {
    expect(
      resultTable(items, results, now)
        .slice(1)
        .map((line) => line.replaceAll(/ +/g, ' ')),
    ).toEqual([
      'cluster 2 1 2 6 c1 (1), none (1)',
      'failed: cluster fails',
      'passed only when repeated: cluster flaky',
    ]);
  });
});
