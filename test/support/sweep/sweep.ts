// The sweep: prepare a pair for each major, generate the states from it, and run the chosen ones. See development/sweep.md.

import { loadavg } from 'node:os';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { startConsul, type ConsulAgent } from '../../sandbox/consul-server.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { inSandbox } from '../figures/jobs.ts';
import { majorsOr } from '../majors.ts';
import { hbaStates, roleStates } from './access-states.ts';
import { diskStates } from './disk-states.ts';
import { fileStates } from './file-states.ts';
import { harmlessStates } from './harmless-states.ts';
import { program } from './member.ts';
import { emptyPair, prepare } from './pair.ts';
import { pluginStates } from './plugin-states.ts';
import { having, judged, resultLine, summary, type Result } from './results.ts';
import { settingStates } from './setting-states.ts';
import { startStates } from './start-states.ts';
import { allTrials } from './spread.ts';
import type { State, Trial } from './state.ts';
import { runTrial, startSound, type Origin } from './trial.ts';

export interface SweepOptions {
  /** Above this load average, only one state runs at a time. */
  readonly maxLoad?: number;
  /** MB of WAL per second that each primary writes from the moment its pair is green. By default it is not busy. */
  readonly walRate?: number;
}

/** A quiet trial mostly waits for the verdict. A busy one needs CPU time, and up to 2 GB of disk space. */
const usuallyAtOnce = { quiet: 8, busy: 2 };

/** States start one by one, so that their drills do not coincide and the load average can follow. */
const startEveryMs = 5_000;

const control: State = { name: 'control', isCentral: true, isSound: true, apply: () => Promise.resolve() };

/** Bypasses vitest's console, which would put a heading above every line. */
const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Prints each result as it comes, and the summary. */
export function sweep(
  choose: (all: readonly Trial[]) => readonly Trial[],
  { maxLoad = Infinity, walRate }: SweepOptions = {},
): Promise<readonly Result[]> {
  const atOnce = Number(
    process.env['SLOTKEEPER_TEST_AT_ONCE'] || usuallyAtOnce[walRate === undefined ? 'quiet' : 'busy'],
  );
  return inSandbox(print, async (sandbox) => {
    const config = { limits: { http_max_conns_per_client: 2_000 } };
    const consul = await startConsul(sandbox, { consul: await findConsul(), mode: 'dev', config });
    const origins = new Map<number, Origin>();
    const states = new Map<number, readonly State[]>();
    const ofEveryMajor = [
      control,
      ...(await diskStates()),
      ...pluginStates,
      ...startStates,
      ...hbaStates,
      ...roleStates,
    ];
    await Promise.all(
      majorsOr([15, 18]).map(async (major) => {
        const origin = await prepareOrigin(sandbox, consul, major, walRate ?? null);
        origins.set(major, origin);
        states.set(major, [...ofEveryMajor, ...harmlessStates(major), ...(await inventoryOf(origin))]);
      }),
    );
    const trials = choose(allTrials(states));
    print(`Sweeping ${trials.length} states of ${program}, up to ${atOnce} at a time`);
    const results: Result[] = [];
    const queue = [...trials];
    // An interrupt closes the sandboxes that are open. No further one may be opened then.
    sandbox.atClose(() => Promise.resolve(void queue.splice(0)));
    const running = new Set<Promise<void>>();
    while (queue.length > 0) {
      if (running.size === 0 || (running.size < atOnce && loadavg()[0]! < maxLoad)) {
        const trial = queue.shift()!;
        const done: Promise<void> = runTrial(trial, origins.get(trial.major)!)
          .then((result) => print(`${results.push(result)}/${trials.length} ${resultLine(result)}`))
          .finally(() => running.delete(done));
        running.add(done);
      }
      await delay(startEveryMs);
    }
    await Promise.all(running);
    print(summary(results));
    return results;
  });
}

async function prepareOrigin(
  outer: Sandbox,
  consul: ConsulAgent,
  major: number,
  walRate: number | null,
): Promise<Origin> {
  const postgres = await findPostgres(major);
  const sandbox = await Sandbox.open();
  outer.atClose(() => sandbox.close());
  const prepared = await emptyPair(sandbox, postgres);
  await prepare(prepared, consul);
  return { consul, postgres, prepared, walRate };
}

/** The states that a running copy shows: its files and its settings. */
function inventoryOf(origin: Origin): Promise<readonly State[]> {
  return inSandbox(print, async (sandbox) => {
    const pair = await emptyPair(sandbox, origin.postgres);
    const { traffic } = await startSound(pair, origin);
    await traffic.writeBacklog();
    return [...(await fileStates(pair)), ...(await settingStates(pair.standby))];
  });
}

/** No false green, no false alarm, under 2% false red, and a sound pair is green. */
export function expectRightVerdicts(results: readonly Result[]): void {
  const names = (some: readonly Result[]): readonly string[] => some.map(({ name }) => name);
  const controls = results.filter(({ name }) => name.startsWith(`${control.name}@`));
  const falselyRed = names(having(results, 'falsely red'));
  expect(results, 'the chosen states').not.toEqual([]);
  expect.soft(names(having(results, 'not run')), 'not run').toEqual([]);
  expect.soft(names(having(controls, 'rightly green')), 'rightly green controls').toEqual(names(controls));
  expect.soft(names(having(results, 'falsely green')), 'falsely green').toEqual([]);
  expect.soft(names(having(results, 'false alarm')), 'false alarms').toEqual([]);
  const share = falselyRed.length / Math.max(1, judged(results).length);
  expect.soft(share, `the share of falsely red states (${falselyRed.join(', ')})`).toBeLessThan(0.02);
}
