// The lab's command line. Exit status: 0 without findings, 1 with findings, 2 if the lab could not run.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import process from 'node:process';
import { z } from 'zod';
import { commandLine, exitAfter, integer, print } from '../figures/command-line.ts';
import { runSelection } from '../figures/runner.ts';
import { Lab } from './lab.ts';
import { requireNamespaces } from './machine.ts';
import { defaultOptions, type LabOptions } from './options.ts';
import { modeNames } from './random-plan.ts';
import { defaultTtl } from './random-promises.ts';
import { runRandom } from './random-run.ts';
import { scenarioOf, scenarios } from './scenarios.ts';
import { tableRows } from './table-rows.ts';
import { tableSelection } from './table-selection.ts';
import { runTrial } from './trial.ts';

function settingsOf(text: string): Record<string, unknown> {
  try {
    return z.record(z.string(), z.unknown()).parse(JSON.parse(text));
  } catch (cause) {
    throw new Error('--dcs must be a JSON object', { cause });
  }
}

function binOf(folder: string): string {
  const bin = resolve(folder, 'dist/bin.js');
  if (!existsSync(bin)) throw new Error(`--released must name a built checkout, but ${bin} does not exist`);
  return bin;
}

async function play(names: readonly string[], options: LabOptions, slackSeconds: number): Promise<void> {
  const chosen = names.map((name) => ({ name, scenario: scenarioOf(name) }));
  const lab = await Lab.start(options);
  try {
    for (const { name, scenario } of chosen) {
      const { summary, failures } = await runTrial(lab, name, scenario, slackSeconds);
      print([summary, ...failures].join('\n  FAILED: '));
      if (failures.length > 0) process.exitCode = 1;
    }
  } finally {
    print(`logs are in ${await lab.keepLogs('play')}`);
    await lab.close();
  }
}

const commands = commandLine('lab', process.argv.slice(2))
  .option('slack', { ...integer('slack', 'Seconds added to every budget', 0), default: 5 })
  .command(
    'play <scenarios..>',
    'Play scenarios on one cluster',
    (command) =>
      command
        .positional('scenarios', {
          type: 'string',
          array: true,
          demandOption: true,
          describe: Object.keys(scenarios).join(', '),
        })
        .options({
          layout: {
            choices: ['colocated', 'apart'] as const,
            default: defaultOptions.layout,
            describe: 'Where the Consul servers are',
          },
          agent: {
            choices: ['slotkeeper', 'patroni'] as const,
            default: defaultOptions.agent,
            describe: 'What manages the servers',
          },
          major: { ...integer('major', "PostgreSQL's major version", 13), default: defaultOptions.major },
          secure: { type: 'boolean', default: false, describe: 'ACLs, TLS and Consul DNS' },
          synchronous: { type: 'boolean', default: false, describe: 'synchronous_mode' },
          quorum: { type: 'boolean', default: false, describe: 'synchronous_mode: quorum' },
          failsafe: { type: 'boolean', default: false, describe: 'failsafe_mode' },
          archiving: { type: 'boolean', default: false, describe: 'Archive and restore WAL' },
          recipe: {
            type: 'boolean',
            default: false,
            describe: 'Add the documented pg_recvlogical recipe as a consumer',
          },
          samples: {
            array: true,
            choices: ['haproxy', 'psycopg2', 'debezium'] as const,
            describe: 'Add these documented consumers',
          },
          'max-slot-wal-keep-size': {
            type: 'string',
            default: defaultOptions.maxSlotWalKeepSize,
            describe: 'As in PostgreSQL',
          },
          'max-replication-slots': {
            ...integer('max-replication-slots', 'As in PostgreSQL', 10),
            default: defaultOptions.maxReplicationSlots,
          },
          'raft-multiplier': integer('raft-multiplier', 'As in Consul'),
          dcs: { type: 'string', coerce: settingsOf, describe: 'More of the cluster configuration, as JSON' },
        }),
    ({ scenarios: names, slack, recipe, samples = [], raftMultiplier = null, dcs = {}, ...options }) => {
      const consumers = [...defaultOptions.consumers, ...samples, ...(recipe ? (['recipe'] as const) : [])];
      return play(names, { ...defaultOptions, ...options, consumers, raftMultiplier, dcs }, slack);
    },
  )
  .command(
    'random',
    'Combine operator actions, faults and settings',
    (command) =>
      command.options({
        seed: { ...integer('seed', 'The first seed', 0), default: 1 },
        minutes: integer('minutes', 'Continue with further seeds for this long'),
        mode: { choices: modeNames, describe: 'The replication mode of every seed' },
        ttl: {
          ...integer('ttl', "The cluster's ttl in seconds; budgets grow with it", defaultTtl),
          default: defaultTtl,
        },
        'wal-rate': integer('wal-rate', 'Keep the primary busy with so many MB of WAL per second'),
        rounds: { ...integer('rounds', 'Rounds for each seed'), default: 5 },
      }),
    async ({ seed, minutes = null, mode, ttl, rounds, walRate, slack }) => {
      await requireNamespaces();
      const result = await runRandom({
        firstSeed: seed,
        minutes,
        mode,
        ttl,
        roundsPerSeed: rounds,
        walRate,
        slackSeconds: slack,
        print,
      });
      if (result.findings.length > 0) process.exitCode = result.played.length === 0 ? 2 : 1;
    },
  )
  .command(
    'table <folder>',
    'Compare slotkeeper with Patroni',
    (command) =>
      command
        .positional('folder', {
          type: 'string',
          demandOption: true,
          describe: 'For the results; an earlier run there is continued',
        })
        .options({
          runs: { ...integer('runs', 'Runs of each row for each agent', 0), default: 5 },
          labs: { ...integer('labs', 'Labs that run at once'), default: 4 },
          rows: { array: true, choices: tableRows.map(({ name }) => name), describe: 'Only these rows' },
          agents: { array: true, choices: ['slotkeeper', 'patroni'] as const, describe: 'Only these agents' },
          idle: { ...integer('idle', 'Seconds for which an idle cluster is measured', 0), default: 60 },
          released: { type: 'string', coerce: binOf, describe: 'A built checkout whose idle cost is measured too' },
        }),
    async (table) => {
      await requireNamespaces();
      process.exitCode = await runSelection(tableSelection(table, print));
    },
  )
  .demandCommand(1, 'Name a command: play, random or table')
  .strict();

await exitAfter(async () => {
  await commands.parseAsync();
  return Number(process.exitCode ?? 0);
});
