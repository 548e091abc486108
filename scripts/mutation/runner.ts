// Stryker's test runner for the unit tests.
//
// Stryker's own runner for vitest starts a worker and loads the source again for every mutant, which takes seconds. This one
// loads the source once, and gives the test files to vitest's core in the same process. Only the test file is evaluated again,
// because many build their Views while they load. For the same reason, a whole file counts as one test.
//
// The source remembers results (`base/once.ts`), so what one mutant has computed can fail a test of the next. A file that has
// killed a mutant therefore runs again without it. If it fails then too, Stryker repeats that mutant as the first of a new process.

import { resolve } from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import type { MutantCoverage } from '@stryker-mutator/api/core';
import { declareClassPlugin, PluginKind } from '@stryker-mutator/api/plugin';
import {
  type DryRunOptions,
  type DryRunResult,
  DryRunStatus,
  type MutantRunOptions,
  type MutantRunResult,
  MutantRunStatus,
  type TestResult,
  type TestRunner,
  type TestRunnerCapabilities,
  TestStatus,
} from '@stryker-mutator/api/test-runner';
import type { RunnerTask, SerializedConfig, VitestTestRunner } from 'vitest';
import { startTests } from 'vitest/internal/browser';
import { Differences } from './differences.ts';
import { pureTestFiles } from './subjects.ts';

/** The global through which the instrumented source is controlled. */
interface Instruments {
  activeMutant?: string | undefined;
  currentTestId?: string | undefined;
  hitCount?: number | undefined;
  hitLimit?: number | undefined;
  mutantCoverage?: MutantCoverage;
}

const instruments: Instruments = {};
// `expect` and `startTests` read the state of vitest's worker.
Object.assign(globalThis, { __stryker__: instruments, __vitest_worker__: { config: {}, ctx: {} } });

class ResidentRunner implements TestRunner {
  /** How long each file has taken, and how many mutants of each source file it has killed. */
  readonly #durationsMs = new Map<string, number>();
  readonly #kills = new Map<string, Map<string, number>>();
  #loads = 0;
  #hasRunMutant = false;

  capabilities(): TestRunnerCapabilities {
    return { reloadEnvironment: false };
  }

  async dryRun({ files = [] }: DryRunOptions): Promise<DryRunResult> {
    const differences = new Differences();
    const tests = await differences.during(files, () => this.#runAll(differences));
    const coverage = instruments.mutantCoverage ?? { static: {}, perTest: {} };
    return { status: DryRunStatus.Complete, tests, mutantCoverage: differences.narrowed(coverage) };
  }

  async mutantRun({ activeMutant, testFilter, hitLimit }: MutantRunOptions): Promise<MutantRunResult> {
    const kills = this.#kills.get(activeMutant.fileName) ?? new Map<string, number>();
    this.#kills.set(activeMutant.fileName, kills);
    const isFirst = !this.#hasRunMutant;
    this.#hasRunMutant = true;
    const files = this.#bestFirst(testFilter ?? pureTestFiles(), kills);
    for (const [index, file] of files.entries()) {
      Object.assign(instruments, { activeMutant: activeMutant.id, hitCount: 0, hitLimit });
      const failureMessage = await this.#failureIn(file);
      Object.assign(instruments, { activeMutant: undefined, hitCount: undefined, hitLimit: undefined });
      if (failureMessage === null) continue;
      if (!isFirst && (await this.#failureIn(file)) !== null) throw new Error(`${file} fails without the mutant too`);
      kills.set(file, (kills.get(file) ?? 0) + 1);
      return { status: MutantRunStatus.Killed, killedBy: [file], failureMessage, nrOfTests: index + 1 };
    }
    return { status: MutantRunStatus.Survived, nrOfTests: files.length };
  }

  async #runAll(differences: Differences): Promise<TestResult[]> {
    const tests: TestResult[] = [];
    for (const file of pureTestFiles()) {
      instruments.currentTestId = file;
      differences.begin(file);
      const failureMessage = await this.#failureIn(file);
      const test = { id: file, name: file, fileName: file, timeSpentMs: this.#durationsMs.get(file) ?? 0 };
      if (failureMessage === null) tests.push({ ...test, status: TestStatus.Success });
      else tests.push({ ...test, status: TestStatus.Failed, failureMessage });
    }
    instruments.currentTestId = undefined;
    return tests;
  }

  #bestFirst(files: readonly string[], kills: ReadonlyMap<string, number>): readonly string[] {
    const promiseOf = (file: string): number => ((kills.get(file) ?? 0) + 0.02) / (this.#durationsMs.get(file) ?? 1);
    return files.toSorted((a, b) => promiseOf(b) - promiseOf(a));
  }

  /** Null = every test in the file has passed. */
  async #failureIn(file: string): Promise<string | null> {
    const startedMs = performance.now();
    this.#loads += 1;
    const url = `${pathToFileURL(resolve(file)).href}?load=${this.#loads}`;
    const failure = firstFailure(await startTests([file], vitestRunner(url)));
    const tookMs = performance.now() - startedMs;
    if (failure === null) this.#durationsMs.set(file, Math.min(tookMs, this.#durationsMs.get(file) ?? tookMs));
    return failure;
  }
}

function vitestRunner(url: string): VitestTestRunner {
  let hasFailed = false;
  // Only the settings that `startTests` reads.
  const config: Partial<SerializedConfig> = {
    root: process.cwd(),
    name: undefined,
    setupFiles: [],
    passWithNoTests: false,
    testNamePattern: undefined,
    allowOnly: false,
    sequence: { seed: 1, hooks: 'stack', setupFiles: 'list' },
    maxConcurrency: 1,
    // Stryker limits the time.
    testTimeout: 0,
    hookTimeout: 0,
    retry: 0,
    includeTaskLocation: false,
    tags: [],
    tagsFilter: undefined,
    strictTags: false,
  };
  return {
    config: config as SerializedConfig,
    importFile: () => import(url),
    onBeforeRunTask: (test) => {
      if (hasFailed) test.mode = 'skip';
    },
    onAfterRunTask: (test) => {
      hasFailed ||= test.result?.state === 'fail';
    },
  };
}

function firstFailure(tasks: readonly RunnerTask[]): string | null {
  for (const task of tasks) {
    if (task.result?.state !== 'fail') continue;
    const inner = task.type === 'suite' ? firstFailure(task.tasks) : null;
    return inner ?? `${task.name}: ${task.result.errors?.[0]?.message ?? 'failed'}`;
  }
  return null;
}

export const strykerPlugins = [declareClassPlugin(PluginKind.TestRunner, 'resident', ResidentRunner)];
