import { availableParallelism } from 'node:os';
import process from 'node:process';
import { defineConfig } from 'vitest/config';
import { isQuick } from './test/support/extent.ts';

const cores = availableParallelism();
/** The rest of the servers and clusters: `test:all`, `test:versions`, or where the environment asks for them. */
const withLongOnes = (process.env['SLOTKEEPER_TEST_LONG'] ?? '') !== '';
/** What tells that Consul and PostgreSQL work on this machine; the rest is about what goes wrong elsewhere. */
const serverTests = isQuick
  ? [
      'test/integration/{consul/*,servers}.test.ts',
      'test/integration/postgres/{connection,control,look,managed-life,native,settings,slots,template}.test.ts',
    ]
  : ['test/integration/**/*.test.ts'];
const clusterTests = isQuick ? ['test/cluster/failovers.test.ts'] : ['test/cluster/*.test.ts'];
/** A dozen processes and leases of seconds: with another cluster beside it on two cores, what is late is the machine. */
const clusterWorkers = Math.max(1, Math.min(4, Math.floor(cores / 2)));

/** Suites of their own: `npm run test:<name>` sets SLOTKEEPER_TEST_<NAME>. They run one after the other. */
const suites = [
  /** Faults of every kind in every phase take hours. */
  { name: 'faults', include: ['test/suites/faults/*.test.ts'], testTimeout: 600_000, hookTimeout: 300_000 },
  /** What happened to people, each as it was reported. */
  { name: 'cases', include: ['test/suites/cases/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** Clusters that Patroni and slotkeeper lead together, as in a change-over. */
  { name: 'patroni', include: ['test/suites/patroni/*.test.ts'], testTimeout: 600_000, hookTimeout: 60_000 },
  /** What docs/consumers.md recommends, through failovers. */
  { name: 'consumers', include: ['test/suites/consumers/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** From what people have to slotkeeper and back, under load. */
  { name: 'adoption', include: ['test/suites/adoption/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** Slots through pgBackRest and Barman. */
  { name: 'backups', include: ['test/suites/backups/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** Agents of an older version beside those of this one. */
  { name: 'upgrade', include: ['test/suites/upgrade/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** What each event costs a consumer. */
  { name: 'events', include: ['test/suites/events/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** From one major version of PostgreSQL to another, with every slot. */
  { name: 'majors', include: ['test/suites/majors/*.test.ts'], testTimeout: 300_000, hookTimeout: 180_000 },
  /** The page for people, in a real browser. */
  { name: 'page', include: ['test/suites/page/*.test.ts'], testTimeout: 120_000, hookTimeout: 180_000 },
  /** What people install, in fresh roots of the distributions. */
  { name: 'packages', include: ['test/suites/packages/*.test.ts'], testTimeout: 600_000, hookTimeout: 600_000 },
  /** Every command of the documents, on hosts as people have them. */
  { name: 'docs', include: ['test/suites/docs/*.test.ts'], testTimeout: 600_000, hookTimeout: 1_200_000 },
]
  .map((suite, index) => ({
    extends: true as const,
    test: {
      ...suite,
      globalSetup: ['test/support/built.ts'],
      maxWorkers: clusterWorkers,
      sequence: { groupOrder: 3 + index },
    },
  }))
  .filter(({ test }) => (process.env[`SLOTKEEPER_TEST_${test.name.toUpperCase()}`] ?? '') !== '');

export default defineConfig({
  test: {
    // processes, not threads: a test that is stopped takes its servers along, and pids differ between workers
    pool: 'forks',
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['test/unit/**/*.test.ts'],
          // Properties take seconds, and many times that on a machine with other work.
          testTimeout: 60_000,
          hookTimeout: 60_000,
          maxWorkers: cores,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'sim',
          include: ['test/sim/**/*.test.ts'],
          exclude: [
            ...(withLongOnes ? [] : ['test/sim/lead/scenes.test.ts']),
            ...(isQuick ? ['test/sim/mutants.test.ts', 'test/sim/lead/{lead-seeds,liveness,no-harm}.test.ts'] : []),
          ],
          testTimeout: 120_000,
          maxWorkers: cores,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'integration',
          include: serverTests,
          exclude: withLongOnes ? [] : ['test/integration/long/**'],
          globalSetup: ['test/support/built.ts'],
          testTimeout: 60_000,
          hookTimeout: 120_000,
          // each starts servers of its own
          maxWorkers: Math.max(1, Math.min(4, cores)),
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'cluster',
          include: [...clusterTests, ...(withLongOnes ? ['test/cluster/long/*.test.ts'] : [])],
          globalSetup: ['test/support/built.ts'],
          testTimeout: 180_000,
          hookTimeout: 180_000,
          maxWorkers: clusterWorkers,
          sequence: { groupOrder: 2 },
        },
      },
      ...suites,
    ],
  },
});
