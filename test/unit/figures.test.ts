import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { scaleReport } from '../bench/report.ts';
import { inTurns, type Job } from '../support/figures/jobs.ts';
import { meanLoadOf } from '../support/figures/load-average.ts';
import { runSelection } from '../support/figures/runner.ts';
import { seriesOf, type Sample } from '../support/figures/statistics.ts';
import { formatSeries, markdown } from '../support/figures/table.ts';
import { memoryMiB, timesOf } from '../support/figures/usage.ts';

const downFrom = (count: number): number[] => Array.from({ length: count }, (_, index) => count - index);

test('a series has the mean of the middle two as its median, and the nearest rank as its p95', () => {
  expect(seriesOf(downFrom(100))).toEqual({ samples: 100, min: 1, median: 50.5, p95: 95, max: 100 });
  expect(() => seriesOf([])).toThrow('nothing was measured');
});

test.each<[Sample[], string]>([
  [[0.5], '0.50'],
  [[2, 2, 2], '2.0 (n=3)'],
  [downFrom(19), '10.0 (1.0 to 19.0, n=19)'],
  [downFrom(20), '10.5 (1.0 to 20.0, p95 19.0, n=20)'],
  [[...downFrom(18), { over: 60 }, { over: 60 }], '10.5 (1.0 to over 60, p95 over 60, n=20)'],
  // The sample that was given up may have been the largest.
  [[{ over: 60 }, 70, 80], 'over 70 (over 60 to over 80, n=3)'],
])('the samples %j are shown as %s', (samples, text) => {
  expect(formatSeries(seriesOf(samples))).toBe(text);
});

test('a table is aligned, also with short rows and absent figures', () => {
  expect(markdown(['event', 's'], [['heading'], ['a', 1_234.5], ['b', null]]).split('\n')).toEqual([
    '| event   | s     |',
    '| ------- | ----- |',
    '| heading |       |',
    '| a       | 1,235 |',
    '| b       | –     |',
  ]);
});

test("the benchmark's table says why a run failed", () => {
  const report = scaleReport(18, [{ postgres: 18, manager: 'patroni', slots: 1_000, failure: 'no standby' }]);
  expect(report).toMatch(/\| patroni \| 1,000 \| failed \|.*\n\npatroni:1000: no standby$/);
});

test('after a job that throws the next one runs, and only a job without a record of its failure is aborted', async () => {
  const fail = (): Promise<string> => Promise.reject(new Error('no server'));
  const jobs: Job<string>[] = [
    { name: 'a', lab: null, measure: fail },
    { name: 'b', lab: null, measure: fail, failed: (reason) => reason },
    { name: 'c', lab: null, measure: () => Promise.resolve('measured') },
  ];
  const seen: string[] = [];
  const run = runSelection<string>({
    turns: [{ jobs, atOnce: 1 }],
    print: () => undefined,
    nameOf: String,
    conclude: (results) => {
      seen.push(...results);
      return [];
    },
  });
  await expect(run).rejects.toThrow('1 runs were aborted');
  expect(seen).toEqual(['no server', 'measured']);
});

test.each([
  [16, 0.5],
  [0, 3],
  [2, 2],
])('after a load of %d, the mean load of a period is its own, %d', (before, during) => {
  const readings = Array.from({ length: 31 }, (_, second) => during + (before - during) * Math.exp(-second / 60));
  expect(meanLoadOf(readings, 30)).toBeCloseTo(during, 1);
});

test('the agents take turns', () => {
  const jobs = (['patroni', 'patroni', 'slotkeeper', 'slotkeeper'] as const).map((agent): Job<void> => ({
    name: agent,
    lab: { agent },
    measure: () => Promise.resolve(),
  }));
  expect(inTurns(jobs).map(({ name }) => name)).toEqual(['patroni', 'slotkeeper', 'patroni', 'slotkeeper']);
});

test.runIf(process.platform === 'linux')(
  'CPU time agrees with getrusage, and an ended process has no memory figure',
  () => {
    const used = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
    const [before, { cpuSeconds }, after] = [used(), timesOf(process.pid), used()];
    // /proc rounds user and system time down to a tick each.
    expect(cpuSeconds).toBeGreaterThanOrEqual(before - 0.02);
    // getrusage rounds them down to a microsecond each.
    expect(cpuSeconds).toBeLessThanOrEqual(after + 2e-6);
    expect(memoryMiB(process.pid, 'Pss')).toBeGreaterThan(1);
    expect(() => memoryMiB(spawnSync('true').pid, 'Rss')).toThrow('ENOENT');
  },
);
