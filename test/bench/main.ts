// npm run bench [-- --parts slots,failovers,cost,scale,drill,commands,soak]. development/benchmarks.md describes the parts and their options.
// Each measurement has the machine to itself. Exit status: 0, or 1 for a defect or an error.

import { writeFile } from 'node:fs/promises';
import process from 'node:process';
import { nativeSince } from '../../src/slots/view/method.ts';
import { missingToManage } from '../sandbox/binaries.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { findPostgres, oldestMajor } from '../sandbox/locate.ts';
import { agentOf } from '../suites/upgrade/agent-of.ts';
import { commandLine, exitAfter, integer, integers, words } from '../support/figures/command-line.ts';
import type { InSandbox } from '../support/figures/jobs.ts';
import { runSelection } from '../support/figures/runner.ts';
import { round } from '../support/figures/statistics.ts';
import { markdown } from '../support/figures/table.ts';
import { measureAgents } from './agents.ts';
import { commandRuns, measureCommands } from './commands.ts';
import { measureManagedCost } from './cost.ts';
import { drillReport, type DrillRun, measureDrill } from './drill.ts';
import { measureFailovers } from './failovers.ts';
import { measureNative } from './native.ts';
import { costReport, failoversReport, scaleReport, type ScaleRun, slotsReport } from './report.ts';
import type { Keeper } from './scale-pair.ts';
import { measureScale } from './scale.ts';
import { soakReport } from './soak/report.ts';
import { measureSoak } from './soak/run.ts';

const partNames = ['slots', 'failovers', 'cost', 'scale', 'drill', 'commands', 'soak'] as const;
const parts = words('parts', new RegExp(`^(${partNames.join('|')})$`), partNames.join(', '));
const managers = words('managers', /^[^:]+(:[1-9]\d*)?$/, 'current, patroni or a commit, with an optional :SLOTS');
const options = commandLine('bench', process.argv.slice(2))
  .options({
    parts: { ...parts, default: 'slots,failovers,cost' },
    versions: { ...integers('versions', "PostgreSQL's major versions", oldestMajor), default: '15,17' },
    failovers: { ...integer('failovers', 'Samples of each kind of failover'), default: 20 },
    slots: { ...integers('slots', 'Numbers of slots'), default: '1,100,1000' },
    managers: { ...managers, default: 'current,8279f3e:1,patroni' },
    seconds: { ...integer('seconds', 'How long each run of scale is measured', 10), default: 60 },
    megabytes: { ...integers('megabytes', "Sizes of the drill's table"), default: '1024' },
    minutes: { ...integer('minutes', 'How long the soak runs'), default: 120 },
    json: { type: 'boolean', default: false, describe: 'Print the report as JSON' },
  })
  .strict()
  .parseSync();

/** `figures` is the part's field of bench-report.json. */
type Part = (inSandbox: InSandbox) => Promise<{ figures: unknown; text: string; hasDefect?: boolean }>;
type Result = Awaited<ReturnType<Part>> & { readonly name: string };

const say = (line: string): void => console.error(line);

const measures: Readonly<Record<(typeof partNames)[number], Part>> = {
  slots: async (inSandbox) => {
    /** PostgreSQL's own default, which the sandbox shortens. */
    const settings = { wal_retrieve_retry_interval: '5s' };
    const figures = [];
    for (const [index, major] of options.versions.entries()) {
      const withCost = index === 0 ? 'cost' : 'no cost';
      const slotkeeper = await inSandbox((sandbox) => measureAgents(sandbox, { major, settings, withCost, say }));
      const native = major < nativeSince ? null : await inSandbox((sandbox) => measureNative(sandbox, major, settings));
      figures.push({ postgres: major, slotkeeper, native });
    }
    return { figures, text: figures.map((one) => slotsReport(one.postgres, one.slotkeeper, one.native)).join('\n\n') };
  },
  failovers: managed(async (major, inSandbox) => {
    const series = await inSandbox((sandbox) => measureFailovers(sandbox, { major, samples: options.failovers, say }));
    const hasDefect = series.lost + series.missed > 0;
    return { figures: { postgres: major, ...series }, text: failoversReport(major, series), hasDefect };
  }),
  cost: managed(async (major, inSandbox) => {
    const figures = await inSandbox((sandbox) => measureManagedCost(sandbox, major));
    return { figures, text: costReport(major, figures) };
  }),
  scale: managed(async (major, inSandbox) => {
    const runs: ScaleRun[] = [];
    for (const [manager = '', count] of options.managers.map((text) => text.split(':'))) {
      const counts = count === undefined ? options.slots : [Number(count)];
      for (const slots of counts) {
        const endsWithFailover = manager === 'current' && slots === Math.max(...counts);
        const scale = { major, slots, seconds: options.seconds, probesStalls: true, endsWithFailover };
        const result = await inSandbox(async (box) => measureScale(box, { ...scale, keeper: await keeperOf(manager) }))
          // A manager that cannot start must not cost the figures of the others.
          .catch((error: unknown) => ({ failure: String(error), isAborted: true }));
        runs.push({ postgres: major, manager, slots, ...result });
      }
    }
    const isBad = (run: ScaleRun): boolean => run.manager === 'current' && ('failure' in run || !run.isWarm);
    const hasDefect = runs.some((run) => 'isAborted' in run || isBad(run));
    return { figures: runs, text: scaleReport(major, runs), hasDefect };
  }),
  drill: async (inSandbox) => {
    const runs: DrillRun[] = [];
    for (const major of options.versions)
      for (const megabytes of options.megabytes)
        runs.push(...(await inSandbox((box) => measureDrill(box, { major, megabytes, say }))));
    return { figures: runs, text: drillReport(runs) };
  },
  commands: managed(async (major, inSandbox) => {
    const figures = await inSandbox((sandbox) => measureCommands(sandbox, major));
    return { figures, text: markdown([`mean of ${commandRuns} runs`, 'CPU seconds'], Object.entries(figures)) };
  }),
  soak: async (inSandbox) => {
    // The newest version, because before PostgreSQL 16 every new slot restarts the standbys.
    const soak = await inSandbox((sandbox) => measureSoak(sandbox, Math.max(...options.versions), options.minutes));
    const { text, grown } = soakReport(soak);
    return { figures: { ...soak, grown }, text, hasDefect: grown.length > 0 };
  },
};

/** Runs a part with the first version that has the programs for `ha: manage`, such as `pg_rewind`. */
function managed(measure: (major: number, inSandbox: InSandbox) => ReturnType<Part>): Part {
  return async (inSandbox) => {
    for (const major of options.versions) {
      const missing = missingToManage((await findPostgres(major, say)).binDir);
      if (missing.length === 0) return measure(major, inSandbox);
      say(`PostgreSQL ${major} has no ${missing.join(', no ')}: slotkeeper cannot manage it`);
    }
    return { figures: null, text: '' };
  };
}

async function keeperOf(manager: string): Promise<Keeper> {
  if (manager === 'patroni') return { kind: 'patroni' };
  return { kind: 'slotkeeper', program: manager === 'current' ? slotkeeperScript() : await agentOf(manager) };
}

async function measurePart(name: keyof typeof measures, inSandbox: InSandbox): Promise<Result> {
  const measured = await measures[name](inSandbox);
  if (!options.json) console.log(`${measured.text}\n`);
  return { name, ...measured };
}

async function conclude(results: readonly Result[]): Promise<string[]> {
  const of = (part: string): unknown => results.find(({ name }) => name === part)?.figures ?? null;
  const [versions, scale, drills] = ['slots', 'scale', 'drill'].map((part) => of(part) ?? []);
  const [failovers, cost, commands, soak] = ['failovers', 'cost', 'commands', 'soak'].map(of);
  const report = { versions, failovers, cost, scale, drills, commands, soak };
  const rounded = (_: string, value: unknown): unknown => (typeof value === 'number' ? round(value, 2) : value);
  await writeFile('bench-report.json', `${JSON.stringify(report, rounded, 2)}\n`);
  if (options.json) console.log(JSON.stringify(report, rounded));
  return results.filter(({ hasDefect }) => hasDefect).map(({ name }) => `the part ${name}`);
}

const turns = partNames
  .filter((name) => options.parts.includes(name))
  .map((name) => ({ jobs: [{ name, lab: null, measure: (box: InSandbox) => measurePart(name, box) }], atOnce: 1 }));
await exitAfter(() => runSelection<Result>({ turns, conclude, print: say, nameOf: ({ name }) => name }), 1);
