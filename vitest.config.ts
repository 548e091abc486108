import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { suites, type Suite } from './test/suites.ts';
import { extent } from './test/support/extent.ts';
import { Interleaving } from './test/support/interleaving.ts';

const cores = availableParallelism();
/** Tests with real servers often wait, so two more run than there are cores. Further ones only make time limits expire. */
const serverWorkers = Math.min(6, cores + 2);

function filesOf(suite: Suite): string[] {
  const patterns = extent === 'tour' || extent === 'ci' ? (suite[extent] ?? []) : ['**/*'];
  return patterns.map((pattern) => `test/${suite.folder}/${pattern}.test.ts`);
}

export default defineConfig({
  test: {
    // processes, not threads: a test that is stopped takes its servers along, and pids differ between workers
    pool: 'forks',
    // Node.js runs the test files itself. Vite would translate them into code that runs slower.
    experimental: { viteModuleRunner: false },
    execArgv: ['--import=./test/support/compile-cache.js'],
    sequence: { sequencer: Interleaving },
    projects: Object.entries(suites).map(([name, suite]) => ({
      test: {
        name,
        include: filesOf(suite),
        exclude: extent === 'long' || extent === 'release' ? [] : [`test/${suite.folder}/long/**`],
        setupFiles: [
          ...(suite.serverless ? [] : ['test/support/server-setup.ts']),
          // The integration suite tests single adapters, not clusters.
          ...(suite.serverless || name === 'integration' ? [] : ['test/support/verdict/setup.ts']),
        ],
        testTimeout: suite.timeoutMinutes * 60_000,
        hookTimeout: 2 * suite.timeoutMinutes * 60_000,
        // Serverless suites use whole cores, and would make leases of a few seconds expire. They run first.
        // Their files share processes, because loading the source for each file took as long as the tests.
        ...(suite.serverless
          ? { maxWorkers: cores, sequence: { groupOrder: 1 }, isolate: false, restoreMocks: true }
          : { maxWorkers: serverWorkers, sequence: { groupOrder: 2 }, globalSetup: ['test/support/built.ts'] }),
      },
    })),
  },
});
