import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { comparisonChart } from '../bench/compare/chart.ts';
import type { AnyContenderName as ContenderName } from '../bench/compare/contenders.ts';
import { agentFigures } from '../bench/compare/cost.ts';
import { writeDocs } from '../bench/compare/docs.ts';
import { comparisonOf, type Comparison } from '../bench/compare/options.ts';
import { defectsIn, type Result } from '../bench/compare/results.ts';
import { selectionOf } from '../bench/compare/selection.ts';
import { comparisonTable } from '../bench/compare/table.ts';
import { rowFigures } from '../bench/compare/workload.ts';
import type { PairUsage } from '../bench/scale-usage.ts';
import { planOf, runSelection } from '../support/figures/runner.ts';

const environment = { command: 'npm run compare -- FOLDER', hardware: '2 cores', versions: ['PostgreSQL 18.1'] };

function ran(contender: ContenderName, row: string, figures: Result['figures'], over: Partial<Result> = {}): Result {
  return { contender, row, figures, meanLoad: 0.5, environment, ...over };
}

function parse(...args: readonly string[]): Comparison {
  return comparisonOf(args, () => undefined);
}

async function aFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

const results = [
  ...[0.31, 0.2, 1.24].map((seconds) => ran('slotkeeper', 'switchover', { withoutWrites: [seconds], missing: [0] })),
  ran('patroni', 'switchover', { withoutWrites: [10], missing: [3] }, { meanLoad: 4 }),
  ran('patroni', 'switchover', {}, { failure: 'no healthy cluster within 240 s' }),
  ran('slotkeeper', 'slots:1000', { newSlot: [1, 2, { over: 60 }], pss: [1_250] }),
  ran('patroni', 'slots:1000', { setup: [{ over: 60 }] }, { failure: 'the standby lacked slots after 60 s' }),
  ran('native', 'slots:1000', { newSlot: [20, { over: 60 }] }, { remark: 'it was cold' }),
];

describe('the table', () => {
  const lines = comparisonTable(results).replaceAll(/ +/g, ' ').split('\n');

  test('has the median and the range, and tells failed, not run and not applicable apart', () => {
    expect(lines).toContain('| switchover | – | 0.31 (0.20 to 1.2, n=3) | – | 10.0; 1 failed | not run | – |');
    expect(lines).toContain('| 1,000 slots | not run | 1,250 | – | failed | not run | – |');
    expect(lines).toContain('- Failed: Patroni, `switchover`: no healthy cluster within 240 s.');
  });

  test('never shows a timeout as a measured time', () => {
    expect(lines).toContain(
      '| 1,000 slots | not run | 2.0 (1.0 to over 60, n=3) | – | failed | not run | over 40 (20.0 to over 60, n=2) |',
    );
    expect(lines).toContain('| 1,000 slots | not run | not run | – | over 60 | not run | not run |');
  });

  test('adds up harm, so that a median cannot hide it', () => {
    expect(lines).toContain('| switchover | – | 0 in 3 runs | – | 3 in 1 run; 1 failed | not run | – |');
  });

  const linesOf = (some: readonly Result[]): string[] => comparisonTable(some).replaceAll(/ +/g, ' ').split('\n');
  const below = (all: readonly string[], title: string): string | undefined =>
    all[all.findIndex((line) => line.includes(title)) + 1];

  test('has the later cost only where it was measured, under its time', () => {
    const usage = (cpu: number): PairUsage => ({
      primaryCpu: 0,
      standbyCpu: 0,
      leaderAgentCpu: cpu,
      standbyAgentCpu: 2 * cpu,
      raftEntries: 4,
      leaderPssMiB: 50,
      standbyPssMiB: 60 + cpu,
      standbyRssMiB: 99,
    });
    const figures = agentFigures(usage(2), usage(1));
    const all = linesOf(['slots:1', 'idle'].map((row) => ran('slotkeeper', row, figures, { lateMinutes: 7 })));
    expect(below(all, 'both agents after the start')).toBe('| 1 slot | not run | 6.0 | – | not run | not run | – |');
    expect(below(all, 'both agents after 7 minutes')).toBe('| 1 slot | – | 3.0 | – | – | not run | – |');
    expect(below(all, 'larger agent after 7 minutes')).toBe('| 1 slot | – | 61.0 | – | – | not run | – |');
    expect(below(all, 'Idle cluster after 7 minutes')).toContain(
      "leader's agent, s per minute | not run | 1.0 | – | not run |",
    );
    expect(lines.join()).not.toMatch(/after [\d ]*minute/);
  });

  test("has the loss of Consul's leader once that was run", () => {
    const all = linesOf([
      ran('slotkeeper', 'dead-host-and-consul-leader', { withoutWrites: [16], election: [15] }),
      ran('slotkeeper', 'consul-leader', { withoutWrites: [0.25], failovers: [0] }),
    ]);
    expect(below(all, 'Time without writes')).toContain('| dead host that also led Consul | – | 16.0 |');
    expect(below(all, "Consul's election")).toContain('| dead host that also led Consul | – | 15.0 |');
    expect(all.join()).toContain("| Consul's leader lost | – | 0.25 |");
    expect(lines.join()).not.toMatch(/led Consul|\| Consul's leader/);
  });

  test('of the situations counts the runs with a yes, and says what did not happen or does not apply', () => {
    const all = linesOf([
      ran('observe', 'invalidated', { alerted: [1], alert: [2], copy: [3] }),
      ran('observe', 'invalidated', { alerted: [0], alert: [], copy: [3] }),
      ran('patroni', 'invalidated', { alerted: [0], alert: [], copy: [{ over: 60 }] }),
    ]);
    expect(all).toContain(
      "| the tool's own monitoring reports it | in 1 of 2 runs | not run | not run | not run | no | – | – |",
    );
    expect(all).toContain('| until that report, s | 2.0 | not run | not run | not run | none | – | – |');
    expect(all.join()).not.toContain('lower is better');
  });

  test('records the conditions', () => {
    expect(lines).toEqual(
      expect.arrayContaining([
        '- Command: `npm run compare -- FOLDER`.',
        '- Hardware: 2 cores.',
        '- native, `slots:1000`: it was cold.',
        '- Versions: PostgreSQL 18.1.',
        '- Load average during a run: 0.50 (0.50 to 4.0, n=8).',
      ]),
    );
  });
});

describe('the chart', () => {
  const dead = (contender: ContenderName, seconds: number): Result =>
    ran(contender, 'dead-host', { withoutWrites: [seconds] });

  test('puts each median on its tick of a logarithmic scale', () => {
    const chart = comparisonChart([dead('slotkeeper', 0.1), dead('patroni', 100), dead('patroni-fast', 1)]);
    const ticks = new Map(
      [...chart.matchAll(/x="(\d+)"[^>]*text-anchor="middle"\s*>\s*([\d.]+)\s*</g)].map(([, x, tick]) => [tick, x]),
    );
    expect([...ticks.keys()]).toEqual(['0.1', '1', '10', '100']);
    const markers = [...chart.matchAll(/class="marker" transform="translate\((\d+) /g)].map(([, x]) => x);
    expect(markers.slice(-3)).toEqual(['0.1', '100', '1'].map((tick) => ticks.get(tick)));
  });

  test('has a legend, and labels timeouts and failures', () => {
    const chart = comparisonChart(results);
    for (const text of ['Patroni, fastest', 'native', 'over 40', 'failed']) expect(chart).toContain(`>${text}<`);
  });

  test.each([[[]], [[dead('slotkeeper', 0)]], [results]])('has only finite coordinates (%#)', (some) => {
    expect(comparisonChart(some)).not.toMatch(/NaN|Infinity|undefined/);
  });
});

test.each([
  [[], 'Name a folder'],
  [['a', 'b'], 'Name only one folder'],
  [['a', '--runs', '1.5'], '--runs must be an integer of at least 0'],
  [['a', '--late-minutes', '-1'], '--late-minutes must be an integer of at least 0'],
  [['a', '--major', '16'], '--major must be an integer of at least 17'],
  [['a', '--slots', '1', '1001'], '--slots must list integers from 1 to 1000'],
  [['a', '--slots', 'many'], '--slots must list integers from 1 to 1000'],
  [['a', '--contenders', 'stolon'], /Given: "stolon", Choices: "observe"/],
  [['a', '--rows', 'fire'], /Given: "fire", Choices: "kill-server"/],
  [['a', '--rows'], 'Not enough arguments following: rows'],
  [['a', '--quick'], 'Unknown argument: quick'],
])('the arguments %j are refused', (args, message) => {
  expect(() => parse(...args)).toThrow(message);
});

test('the recorded command does not name the folder', () => {
  expect(parse('/home/me/results', '--runs', '5').command).toBe('npm run compare -- FOLDER --runs 5');
});

test('a run continues earlier results, and --repeat discards only those of the selection', () => {
  const selection = ['a', '--rows', 'switchover', '--contenders', 'slotkeeper', 'patroni'];
  expect(planOf(selectionOf(parse(...selection)), results)).toMatchObject({
    kept: results,
    turns: [{ jobs: [{ name: 'patroni switchover' }] }],
  });
  const { kept, turns } = planOf(selectionOf(parse(...selection, '--repeat')), results);
  expect(kept).toEqual(results.filter(({ row }) => row === 'slots:1000'));
  expect(turns).toHaveLength(6);
});

test('the contenders take turns in a changing order, also after an interruption, and only idle ones share a turn', () => {
  const args = 'a --contenders slotkeeper patroni --rows switchover dead-host slots idle --runs 2 --slots 1 5';
  const turnsAfter = (earlier: readonly Result[]): string[] =>
    planOf(selectionOf(parse(...args.split(' '))), earlier).turns.map(({ jobs }) =>
      jobs.map(({ name }) => name).join(', '),
    );
  const turns = turnsAfter([]);
  expect(turns).toEqual([
    'slotkeeper switchover, slotkeeper dead-host',
    'patroni switchover, patroni dead-host',
    'patroni switchover, patroni dead-host',
    'slotkeeper switchover, slotkeeper dead-host',
    'slotkeeper slots:1',
    'patroni slots:1',
    'patroni slots:5',
    'slotkeeper slots:5',
    'slotkeeper idle, patroni idle',
  ]);
  expect(turnsAfter([ran('slotkeeper', 'switchover', {})])).toEqual(['slotkeeper dead-host', ...turns.slice(1)]);
});

test('a row that the new primary lacks is lost, and one that only the consumer lacks is missing', () => {
  const acknowledged = [1, 2, 3, 4].map((id) => ({ id }));
  const consumers = [{ slot: 'direct', firstRow: 1, received: new Set([1]) }];
  expect(rowFigures({ acknowledged, kept: new Set([1, 2, 3]), consumers }, 7)).toEqual({
    repeated: [7],
    missing: [2],
    lost: [1],
  });
});

test("only slotkeeper's failures and harm are defects", () => {
  expect(defectsIn(results)).toEqual([]);
  expect(defectsIn([ran('slotkeeper-fast', 'dead-host', { lost: [1], missing: [0] })])).toEqual([
    'slotkeeper-fast, dead-host: acknowledged rows were lost',
  ]);
});

test('in a situation, only rows that slotkeeper misses silently are a defect', () => {
  const missed = (contender: ContenderName, reported: number): Result =>
    ran(contender, 'consumer-ahead', { missing: [5], reported: [reported] });
  expect(defectsIn([missed('observe', 1), missed('beside', 0), missed('patroni', 0)])).toEqual([
    'beside, consumer-ahead: the consumer missed rows',
  ]);
});

test('a damaged line of the results is named', async () => {
  const folder = await aFolder();
  await writeFile(join(folder, 'results.jsonl'), `${JSON.stringify(results[0])}\n{"row":`);
  await expect(runSelection(selectionOf(parse(folder)))).rejects.toThrow(/line 2 of .*results\.jsonl is not a result/);
});

test('--write-docs replaces only the marked region, and refuses a page without it', async () => {
  const folder = await aFolder();
  const page = join(folder, 'benchmarks.md');
  await copyFile(new URL('../../docs/benchmarks.md', import.meta.url), page);
  const outside = (text: string): string => text.replace(/<!-- comparison:start -->.*<!-- comparison:end -->/s, '');
  const before = await readFile(page, 'utf8');
  await writeDocs(folder, [ran('patroni', 'dead-host', { withoutWrites: [4_321] })]);
  expect(await readFile(page, 'utf8')).toContain('4,321');
  await writeDocs(folder, results);
  const after = await readFile(page, 'utf8');
  expect(after).toContain('0.31 (0.20 to 1.2, n=3)');
  expect(after).not.toContain('4,321');
  expect(outside(after)).toBe(outside(before));
  expect(await readFile(join(folder, 'comparison.svg'), 'utf8')).toBe(comparisonChart(results));

  await writeDocs(folder, [ran('observe', 'standby-down', { stall: [8_765] })]);
  expect(await readFile(page, 'utf8')).toMatch(/0\.31 \(0\.20 to 1\.2, n=3\).*situations:start.*8,765/s);

  await writeFile(page, '# Benchmarks\n');
  await expect(writeDocs(folder, results)).rejects.toThrow('must contain <!-- comparison:start -->');
});

describe('the busy rows', () => {
  const jobsOf = (line: string): string[] =>
    selectionOf(parse('folder', ...line.split(' '))).turns.flatMap(({ jobs }) => jobs.map(({ name }) => name));

  test('run for each number of slots and each rate, and the steady phase only once', () => {
    expect(jobsOf('--contenders native --rows busy busy-steady --busy-slots 10 100 --wal-rates 5 0')).toEqual([
      'native busy:10:5',
      'native busy:100:5',
      'native busy:10:0',
      'native busy:100:0',
    ]);
  });

  test('include the earlier build only if it is named', () => {
    expect(jobsOf('--rows busy-steady').join()).not.toContain('earlier');
    expect(jobsOf('--rows busy-steady --earlier 459f414f')).toContain('earlier-observe busy-steady:10:5');
    expect(() => jobsOf('--contenders earlier-manage')).toThrow('need --earlier');
    expect(() => jobsOf('--wal-rates 0.5')).toThrow('--wal-rates must list integers');
  });

  test('have a table of their own, with the contenders that ran', () => {
    const table = comparisonTable([
      ran('observe', 'busy:10:0', { steadyCpu: [2], openCpu: [4] }),
      ran('patroni', 'busy-steady:10:0', { steadyCpu: [3] }),
    ]);
    const lines = table.replaceAll(/ +/g, ' ').split('\n');
    expect(lines[0]).toBe('| busy primary | observe | Patroni |');
    expect(lines[2]).toContain('10 slots, unthrottled: steady');
    expect(lines.filter((line) => line.includes('CPU without replay')).slice(0, 2)).toEqual([
      "| standby's CPU without replay, s per minute | 2.0 | 3.0 |",
      "| standby's CPU without replay, s per minute | 4.0 | not run |",
    ]);
  });
});
