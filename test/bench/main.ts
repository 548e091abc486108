// npm run bench [-- --parts slots,failovers,cost --versions 15,17 --failovers 20 --json]: how quickly slots get onto standbys and
// follow there, what that costs, and beside it, from PostgreSQL 17 on, PostgreSQL's own slot synchronisation; and for how
// long nobody accepts a write when a leader's server, its agent too, or its whole host is gone, and in a switchover; and what
// agents that lead a cluster cost their hosts.
// --parts scale [--slots 1,100,1000 --managers current,8279f3e:1,patroni --seconds 60]: the cost of many slots, on the first
// of --versions. A manager is this build, a commit, or Patroni; `:N` runs it with N slots instead of --slots.
// Everything on this machine, one after the other; also in bench-report.json.

import { writeFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { missingToManage } from '../sandbox/binaries.ts';
import { findPostgres, oldestMajor } from '../sandbox/locate.ts';
import { Sandbox } from '../sandbox/processes.ts';
import { nativeSince } from '../../src/view/slots/method.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { agentOf } from '../suites/upgrade/agent-of.ts';
import { measureAgents } from './agents.ts';
import { failoverLines, type FailoverReport } from './failover-report.ts';
import { measureFailovers } from './failovers.ts';
import { managedCostLines, type ManagedCosts, measureManagedCost } from './managed-cost.ts';
import { measureNative } from './native.ts';
import { reportLines, type VersionReport } from './report.ts';
import type { Keeper } from './scale-pair.ts';
import { scaleHeading, scaleLine } from './scale-report.ts';
import { measureScale } from './scale.ts';

const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: 'slots,failovers,cost' },
    versions: { type: 'string', default: '15,17' },
    failovers: { type: 'string', default: '20' },
    slots: { type: 'string', default: '1,100,1000' },
    managers: { type: 'string', default: 'current,8279f3e:1,patroni' },
    seconds: { type: 'string', default: '60' },
    json: { type: 'boolean', default: false },
  },
});
const parts = values.parts.split(',');
if (parts.some((part) => !['slots', 'failovers', 'cost', 'scale'].includes(part))) {
  throw new Error(`--parts is ${JSON.stringify(values.parts)}; it lists slots, failovers, cost and scale`);
}
const majors = values.versions.split(',').map(Number);
if (majors.some((major) => !Number.isInteger(major) || major < oldestMajor)) {
  throw new Error(`--versions is ${JSON.stringify(values.versions)}; it lists majors from ${oldestMajor} on`);
}
const samples = Number(values.failovers);
if (!Number.isInteger(samples) || samples < 1) {
  throw new Error(`--failovers is ${JSON.stringify(values.failovers)}; it is how often each is measured, 1 at least`);
}

const slotCounts = values.slots.split(',').map(Number);
if (slotCounts.some((count) => !Number.isInteger(count) || count < 1))
  throw new Error(`--slots is ${JSON.stringify(values.slots)}; it lists numbers of slots, each at least 1`);
const managers = values.managers.split(',').map((text) => {
  const [, manager, count] = /^([^:]+)(?::([1-9]\d*))?$/.exec(text) ?? [];
  if (manager === undefined)
    throw new Error(
      `--managers has ${JSON.stringify(text)}; allowed is current, patroni or a commit, with an optional :SLOTS`,
    );
  return { manager, counts: count === undefined ? slotCounts : [Number(count)] };
});
const seconds = Number(values.seconds);
if (!Number.isInteger(seconds) || seconds < 10)
  throw new Error(`--seconds is ${JSON.stringify(values.seconds)}; it must be a whole number, at least 10`);

const say = (line: string): void => console.error(line);
const print = (lines: readonly string[]): void => {
  if (!values.json) for (const line of [...lines, '']) console.log(line);
};

const versions = parts.includes('slots') ? await measureSlots() : [];
const failovers = parts.includes('failovers') ? await measureLeading() : null;
const cost = parts.includes('cost') ? await measureLeadersCost() : null;
const scale = parts.includes('scale') ? await measureManySlots() : [];
const report = { versions, failovers, cost, scale };
await writeFile('bench-report.json', `${JSON.stringify(report, null, 2)}\n`);
if (values.json) console.log(JSON.stringify(report));
if (failovers !== null && failovers.lost + failovers.missed > 0) process.exitCode = 1;

async function measureSlots(): Promise<readonly VersionReport[]> {
  /** PostgreSQL's own default, which the sandbox shortens. */
  const settings = { wal_retrieve_retry_interval: '5s' };
  const reports: VersionReport[] = [];
  for (const [index, postgres] of majors.entries()) {
    const slotkeeper = await inSandbox((sandbox) =>
      measureAgents(sandbox, { major: postgres, settings, withCost: index === 0 ? 'cost' : 'no cost', say }),
    );
    if (postgres >= nativeSince) say(`PostgreSQL ${postgres}: the same by PostgreSQL's own synchronisation`);
    const native =
      postgres < nativeSince ? null : await inSandbox((sandbox) => measureNative(sandbox, postgres, settings));
    reports.push({ postgres, slotkeeper, native });
    print(reportLines({ postgres, slotkeeper, native }));
  }
  return reports;
}

/** The first version that is complete: without `pg_basebackup` there is no standby, without `pg_rewind` no way back. */
async function versionToLead(): Promise<number | null> {
  for (const postgres of majors) {
    const missing = missingToManage((await findPostgres(postgres, say)).binDir);
    if (missing.length === 0) return postgres;
    say(`PostgreSQL ${postgres} has no ${missing.join(', no ')}: slotkeeper can not lead with it`);
  }
  return null;
}

async function measureLeading(): Promise<FailoverReport | null> {
  const postgres = await versionToLead();
  if (postgres === null) return null;
  const measured = await inSandbox((sandbox) => measureFailovers(sandbox, { major: postgres, samples, say }));
  print(failoverLines({ postgres, ...measured }));
  return { postgres, ...measured };
}

async function measureLeadersCost(): Promise<ManagedCosts | null> {
  const major = await versionToLead();
  if (major === null) return null;
  const costs = await inSandbox((sandbox) => measureManagedCost(sandbox, { major, say }));
  print(managedCostLines(major, costs));
  return costs;
}

async function measureManySlots(): Promise<readonly object[]> {
  const major = await versionToLead();
  if (major === null) return [];
  const reports: object[] = [];
  if (!values.json) console.log(`PostgreSQL ${major}; CPU time in seconds per minute\n${scaleHeading}`);
  for (const { manager, counts } of managers) {
    const program = manager === 'patroni' ? null : manager === 'current' ? slotkeeperScript() : await agentOf(manager);
    const keeper: Keeper = program === null ? { kind: 'patroni' } : { kind: 'slotkeeper', program };
    for (const slots of counts) {
      const endsWithFailover = manager === 'current' && slots === Math.max(...counts);
      const result = await inSandbox((sandbox) =>
        measureScale(sandbox, { major, slots, keeper, seconds, probesStalls: true, endsWithFailover }),
      );
      if (!values.json) console.log(scaleLine(manager, slots, result));
      if (manager === 'current' && ('failure' in result || !result.isWarm)) process.exitCode = 1;
      reports.push({ postgres: major, manager, slots, ...result });
    }
  }
  return reports;
}

/** Each measurement has the machine to itself. */
async function inSandbox<T>(work: (sandbox: Sandbox) => Promise<T>): Promise<T> {
  const sandbox = await Sandbox.open({ progress: say });
  try {
    return await work(sandbox);
  } finally {
    await sandbox.close();
  }
}
