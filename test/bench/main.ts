// npm run bench [-- --parts slots,failovers,cost,scale,drill,commands,soak]. docs/benchmarks.md describes the parts and their options.
// Each measurement has the machine to itself.

import { writeFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { nativeSince } from '../../src/slots/view/method.ts';
import { missingToManage } from '../sandbox/binaries.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { findPostgres, oldestMajor } from '../sandbox/locate.ts';
import { agentOf } from '../suites/upgrade/agent-of.ts';
import { inSandbox } from '../support/figures/jobs.ts';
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

const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: 'slots,failovers,cost' },
    versions: { type: 'string', default: '15,17' },
    failovers: { type: 'string', default: '20' },
    slots: { type: 'string', default: '1,100,1000' },
    managers: { type: 'string', default: 'current,8279f3e:1,patroni' },
    seconds: { type: 'string', default: '60' },
    megabytes: { type: 'string', default: '1024' },
    minutes: { type: 'string', default: '120' },
    json: { type: 'boolean', default: false },
  },
});
const parts = values.parts.split(',');
const partNames = ['slots', 'failovers', 'cost', 'scale', 'drill', 'commands', 'soak'];
if (parts.some((part) => !partNames.includes(part)))
  throw new Error(`--parts is ${JSON.stringify(values.parts)}; allowed are ${partNames.join(', ')}`);
const majors = integers('versions', oldestMajor);
const samples = integer('failovers', 1);
const slotCounts = integers('slots', 1);
const seconds = integer('seconds', 10);
const minutes = integer('minutes', 1);
const sizes = integers('megabytes', 1);
const managers = values.managers.split(',').map((text) => {
  const [, manager, count] = /^([^:]+)(?::([1-9]\d*))?$/.exec(text) ?? [];
  if (manager === undefined)
    throw new Error(
      `--managers has ${JSON.stringify(text)}; allowed is current, patroni or a commit, with an optional :SLOTS`,
    );
  return { manager, counts: count === undefined ? slotCounts : [Number(count)] };
});

const say = (line: string): void => console.error(line);
const print = (text: string): void => {
  if (!values.json) console.log(`${text}\n`);
};

const versions = parts.includes('slots') ? await measureSlots() : [];
const failovers = await withManaged('failovers', async (major) => {
  const measured = await inSandbox(say, (sandbox) => measureFailovers(sandbox, { major, samples, say }));
  print(failoversReport(major, measured));
  if (measured.lost + measured.missed > 0) process.exitCode = 1;
  return { postgres: major, ...measured };
});
const cost = await withManaged('cost', async (major) => {
  const costs = await inSandbox(say, (sandbox) => measureManagedCost(sandbox, major));
  print(costReport(major, costs));
  return costs;
});
const scale = (await withManaged('scale', measureManySlots)) ?? [];
const drills = parts.includes('drill') ? await measureDrills() : [];
const commands = await withManaged('commands', async (major) => {
  const cpuSeconds = await inSandbox(say, (sandbox) => measureCommands(sandbox, major));
  print(markdown([`mean of ${commandRuns} runs`, 'CPU seconds'], Object.entries(cpuSeconds)));
  return cpuSeconds;
});
// The newest version, because before PostgreSQL 16 every new slot restarts the standbys.
const soak = parts.includes('soak') ? await runSoak(Math.max(...majors)) : null;
const report = { versions, failovers, cost, scale, drills, commands, soak };
const rounded = (_: string, value: unknown): unknown => (typeof value === 'number' ? round(value, 2) : value);
await writeFile('bench-report.json', `${JSON.stringify(report, rounded, 2)}\n`);
if (values.json) console.log(JSON.stringify(report, rounded));

function integer(
  name: 'versions' | 'failovers' | 'slots' | 'seconds' | 'megabytes' | 'minutes',
  least: number,
  text = values[name],
): number {
  if (Number.isInteger(Number(text)) && Number(text) >= least) return Number(text);
  throw new Error(`--${name} has ${JSON.stringify(text)}; allowed is an integer of at least ${least}`);
}

function integers(name: 'versions' | 'slots' | 'megabytes', least: number): number[] {
  return values[name].split(',').map((text) => integer(name, least, text));
}

async function measureSlots(): Promise<readonly object[]> {
  /** PostgreSQL's own default, which the sandbox shortens. */
  const settings = { wal_retrieve_retry_interval: '5s' };
  const reports: object[] = [];
  for (const [index, postgres] of majors.entries()) {
    const slotkeeper = await inSandbox(say, (sandbox) =>
      measureAgents(sandbox, { major: postgres, settings, withCost: index === 0 ? 'cost' : 'no cost', say }),
    );
    if (postgres >= nativeSince) say(`PostgreSQL ${postgres}: the same by PostgreSQL's own synchronisation`);
    const native =
      postgres < nativeSince ? null : await inSandbox(say, (sandbox) => measureNative(sandbox, postgres, settings));
    reports.push({ postgres, slotkeeper, native });
    print(slotsReport(postgres, slotkeeper, native));
  }
  return reports;
}

async function measureDrills(): Promise<readonly DrillRun[]> {
  const runs: DrillRun[] = [];
  for (const major of majors)
    for (const megabytes of sizes)
      runs.push(...(await inSandbox(say, (sandbox) => measureDrill(sandbox, { major, megabytes, say }))));
  print(drillReport(runs));
  return runs;
}

async function runSoak(major: number): Promise<object> {
  const measured = await inSandbox(say, (sandbox) => measureSoak(sandbox, major, minutes));
  const { text, grown } = soakReport(measured);
  print(text);
  if (grown.length > 0) process.exitCode = 1;
  return { ...measured, grown };
}

/** Runs a selected part with the first version that has the programs for `ha: manage`, such as `pg_rewind`. */
async function withManaged<T>(part: string, measure: (major: number) => Promise<T>): Promise<T | null> {
  if (!parts.includes(part)) return null;
  for (const major of majors) {
    const missing = missingToManage((await findPostgres(major, say)).binDir);
    if (missing.length === 0) return measure(major);
    say(`PostgreSQL ${major} has no ${missing.join(', no ')}: slotkeeper cannot manage it`);
  }
  return null;
}

async function measureManySlots(major: number): Promise<readonly ScaleRun[]> {
  const runs: ScaleRun[] = [];
  try {
    for (const { manager, counts } of managers) {
      const program =
        manager === 'patroni' ? null : manager === 'current' ? slotkeeperScript() : await agentOf(manager);
      const keeper: Keeper = program === null ? { kind: 'patroni' } : { kind: 'slotkeeper', program };
      for (const slots of counts) {
        const endsWithFailover = manager === 'current' && slots === Math.max(...counts);
        const result = await inSandbox(say, (sandbox) =>
          measureScale(sandbox, { major, slots, keeper, seconds, probesStalls: true, endsWithFailover }),
        );
        if (manager === 'current' && ('failure' in result || !result.isWarm)) process.exitCode = 1;
        runs.push({ postgres: major, manager, slots, ...result });
      }
    }
    return runs;
  } finally {
    // A manager that cannot start must not cost the figures of the others.
    print(scaleReport(major, runs));
  }
}
