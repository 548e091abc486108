// A reporter for vitest that stores the result of each file for the release check.

import process from 'node:process';
import type { Reporter, TestModule } from 'vitest/node';
import { store, type Version } from './results.ts';

export interface Recording {
  readonly file: string;
  readonly version: Version;
  /** Absent = the part is each file's suite. */
  readonly part?: 'versions';
}

export default class ResultReporter implements Reporter {
  readonly #recording = JSON.parse(process.env['SLOTKEEPER_RECORDING'] ?? '') as Recording;
  readonly #ended: TestModule[] = [];

  onTestModuleEnd(module: TestModule): void {
    this.#ended.push(module);
    const states = [...module.children.allTests()].map((test) => test.result().state);
    // A skipped test lacks a prerequisite, except that some do not apply to every version of PostgreSQL.
    const allowed = this.#recording.part === 'versions' ? ['passed', 'skipped'] : ['passed'];
    this.#store(module, module.ok() && states.length > 0 && states.every((state) => allowed.includes(state)));
  }

  /** An error outside of any test counts against its file, or against all of them if that is unknown. */
  onTestRunEnd(_modules: readonly TestModule[], errors: readonly Readonly<Record<string, unknown>>[]): void {
    for (const module of this.#ended)
      if (errors.some((error) => (error['VITEST_TEST_PATH'] ?? module.moduleId) === module.moduleId))
        this.#store(module, false);
  }

  #store(module: TestModule, hasPassed: boolean): void {
    const { file, version, part = module.project.name } = this.#recording;
    const seconds = module.diagnostic().duration / 1_000;
    store(file, version, { part, name: module.relativeModuleId, hasPassed, seconds });
  }
}
