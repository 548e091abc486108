// A reporter for vitest that stores the result of each file for the release check.

import process from 'node:process';
import type { Reporter, TestModule, Vitest } from 'vitest/node';
import { store, type Version } from './results.ts';

export interface Recording {
  readonly file: string;
  readonly version: Version;
  /** Absent = the part is each file's suite. */
  readonly part?: 'versions';
}

export default class ResultReporter implements Reporter {
  readonly #recording = JSON.parse(process.env['SLOTKEEPER_RECORDING'] ?? '') as Recording;
  readonly #passed = new Set<TestModule>();
  #errors: () => readonly unknown[] = () => [];

  onInit(vitest: Vitest): void {
    this.#errors = () => vitest.state.getUnhandledErrors();
  }

  onTestModuleEnd(module: TestModule): void {
    const states = [...module.children.allTests()].map((test) => test.result().state);
    // A skipped test lacks a prerequisite.
    const isClean = module.ok() && states.length > 0 && states.every((state) => state === 'passed');
    this.#store(module, isClean && !this.#hasError(module));
    // An interrupted run has no end.
    this.#withdrawPasses();
  }

  onTestRunEnd(): void {
    this.#withdrawPasses();
  }

  #withdrawPasses(): void {
    for (const module of this.#passed) if (this.#hasError(module)) this.#store(module, false);
  }

  /** An error outside of any test counts against its file, or against all of them if that is unknown. */
  #hasError({ moduleId }: TestModule): boolean {
    const errors = this.#errors() as readonly ({ readonly VITEST_TEST_PATH?: string } | null)[];
    return errors.some((error) => (error?.VITEST_TEST_PATH ?? moduleId) === moduleId);
  }

  #store(module: TestModule, hasPassed: boolean): void {
    const { file, version, part = module.project.name } = this.#recording;
    const seconds = module.diagnostic().duration / 1_000;
    if (hasPassed) this.#passed.add(module);
    else this.#passed.delete(module);
    store(file, version, { part, name: module.relativeModuleId, hasPassed, seconds });
  }
}
