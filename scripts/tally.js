// A reporter for vitest: counts over all projects, for the closing line of `npm test`. It also prints one line for each
// failure, at once and again at the end, where it remains visible in a truncated log.

import { writeFileSync } from 'node:fs';
import process from 'node:process';

export default class Tally {
  #failures = [];

  onTestModuleEnd(module) {
    const suites = [module, ...module.children.allSuites()].map((suite) => [suite.name, suite.errors()]);
    const tests = [...module.children.allTests('failed')].map((test) => [test.name, test.result().errors]);
    for (const [name, [error]] of [...suites, ...tests]) {
      if (error === undefined) continue;
      // The cause is often at the end, in the last lines of a quoted log.
      const message = error.message.replace(/\s+/g, ' ').replace(/^(.{300}).{3,}(.{500})$/, '$1 … $2');
      this.#failures.push(`FAILED ${module.relativeModuleId}${name === undefined ? '' : ` > ${name}`}: ${message}`);
      console.log(this.#failures.at(-1));
    }
  }

  onTestRunEnd(modules, unhandledErrors) {
    const count = { passed: 0, failed: unhandledErrors.length, skipped: 0 };
    for (const module of modules) {
      for (const test of module.children.allTests()) count[test.result().state] += 1;
      // A file that cannot be loaded, a hook that fails: no test of it failed, and still it is a failure.
      const suites = [module, ...module.children.allSuites()];
      count.failed += suites.filter((suite) => suite.errors().length > 0).length;
    }
    for (const line of this.#failures) console.log(line);
    writeFileSync(process.env.SLOTKEEPER_TALLY, JSON.stringify(count));
  }
}
