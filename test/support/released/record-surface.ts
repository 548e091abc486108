// Adds what a release offers to test/cluster/released-surface.txt: npx tsx test/support/released/record-surface.ts <commit>

import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { startCluster } from '../../sandbox/cluster.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { agentOf } from '../../suites/upgrade/agent-of.ts';
import { untilReady } from '../cluster-state.ts';
import { examples } from '../event-examples.ts';
import { untilWhole } from '../managed-cluster.ts';
import { commandFields, declaredSurface, restSurface, surfaceCluster } from '../surface.ts';

const [commit, ...newRoutes] = process.argv.slice(2);
if (commit === undefined) throw new Error('usage: record-surface.ts <commit> [route that the release adds ...]');
const program = await agentOf(commit);
const file = new URL('../../cluster/released-surface.txt', import.meta.url);
const released = (await readFile(file, 'utf8')).trim().split('\n');
const subjectsOf = (kind: string): readonly string[] => [
  ...new Set(released.filter((line) => line.startsWith(`${kind} `)).map((line) => line.split(' ')[1] ?? '')),
];

async function constantsOfRelease(): Promise<readonly string[]> {
  const load = (path: string): Promise<unknown> => import(join(dirname(program), path));
  const { exitCodes } = (await load('commands/exit-code.js')) as { exitCodes: Readonly<Record<string, number>> };
  return [
    ...Object.entries(exitCodes).map(([name, status]) => `exit ${name} ${status}`),
    ...Object.keys(examples).map((kind) => `event ${kind}`),
  ];
}

async function surfaceOfCluster(sandbox: Sandbox): Promise<readonly string[]> {
  const cluster = await startCluster(sandbox, surfaceCluster);
  const { agent } = cluster.member('alpha');
  await agent.start(program);
  await untilWhole(cluster, ['alpha']);
  await cluster.member('beta').agent.start(program);
  await untilReady(cluster, ['orders'], ['beta'], 'alpha');
  return [
    ...(await restSurface(agent, [...subjectsOf('route'), ...newRoutes])),
    // Which actions are pending depends on the moment.
    ...(await commandFields(program, agent, subjectsOf('json'))).filter((line) => !line.includes(' .actions[].')),
  ];
}

const sandbox = await Sandbox.open();
try {
  const offered = [
    ...(await declaredSurface(program)),
    ...(await constantsOfRelease()),
    ...(await surfaceOfCluster(sandbox)),
  ];
  await writeFile(file, `${[...new Set([...released, ...offered])].sort().join('\n')}\n`);
} finally {
  await sandbox.close();
}
