import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { comparisonOf } from '../bench/compare/options.ts';
import { selectionOf } from '../bench/compare/selection.ts';
import { runSelection } from '../support/figures/runner.ts';

test('the comparison counts rows through real crashes, and does not measure them again when it is resumed', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const selection = '--contenders native native-ungated --rows kill-server-and-agent consumer-ahead --runs 1';
  const args = [folder, ...selection.split(' ')];
  const run = (): Promise<number> => runSelection(selectionOf(comparisonOf(args, () => undefined)));
  const read = (name: string): Promise<string> => readFile(join(folder, name), 'utf8');

  expect(await run(), await read('table.md')).toBe(0);
  const table = (await read('table.md')).replaceAll(/ +/g, ' ');
  const cells = [...table.matchAll(/^\| (?:server and agent killed|acknowledged rows lost).* \| (.+) \|$/gm)];
  // The time without writes, and the rows repeated, missing and lost.
  expect(
    cells.map(([, native]) => native),
    table,
  ).toEqual(['–', expect.stringMatching(/^[\d,]+$/), '0 in 1 run', '0 in 1 run']);
  // The last two columns: with and without synchronized_standby_slots.
  expect(table).toMatch(/^\| rows missed \|.* \| 0 \| [1-9]\d* \|$/m);
  expect(table).toMatch(/^\| the loss is reported \|.* \| none \| no \|$/m);
  expect(table).toMatch(/^\| rows received that the new primary lacks \|.* \| 0 \| 500 \|$/m);
  expect(table).toMatch(/Versions: PostgreSQL 18\./);

  const results = await read('results.jsonl');
  expect(await run()).toBe(0);
  expect(await read('results.jsonl')).toBe(results);
}, 360_000);

test('the busy rows write WAL at their rate, and follow the consumers through a switchover', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const selection = '--contenders observe --rows busy busy-switchover --runs 1 --busy-slots 2 --busy-seconds 2';
  const status = await runSelection(selectionOf(comparisonOf([folder, ...selection.split(' ')], () => undefined)));
  const table = (await readFile(join(folder, 'table.md'), 'utf8')).replaceAll(/ +/g, ' ');
  expect(status, table).toBe(0);
  expect(table).not.toContain('not run');
  expect(table).toMatch(/^\| WAL written, MB per second \| [2-7]\.\d \|$/m);
  expect(table).toContain('| rows missing at the worst consumer | 0 in 1 run |');
}, 180_000);
