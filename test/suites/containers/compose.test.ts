// The Compose cluster, operated with the commands of its README. Each test continues with the cluster of the previous one.

import { readFile, writeFile } from 'node:fs/promises';
import { basename, delimiter, join } from 'node:path';
import { DockerComposeEnvironment, type StartedDockerComposeEnvironment, Wait } from 'testcontainers';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { stringify } from 'yaml';
import { leaderName } from '../../../src/domain/cluster.ts';
import { freePort } from '../../sandbox/ports.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { dockerMs, openEngine } from '../../support/docker/engine.ts';
import { baseImage, projectRoot } from '../../support/docker/images.ts';
import { Observer, until } from '../../support/docker/observer.ts';
import { isCiSelection } from '../../support/extent.ts';
import { testWhere } from '../../support/where.ts';

const folder = join(projectRoot, 'compose');
const sandbox = await Sandbox.open();
const project = basename(sandbox.folder).toLowerCase();
const files = ['docker-compose.yml', join(sandbox.folder, 'override.yml')];
const members = { node1: await freePort(), node2: await freePort(), node3: await freePort() };
const ports = {
  PRIMARY_PORT: await freePort(),
  STANDBY_PORT: await freePort(),
  PAGE_PORT: await freePort(),
  CONSUL_UI_PORT: await freePort(),
  PROMETHEUS_PORT: await freePort(),
};
const env: Record<string, string> = {
  ...Object.fromEntries(Object.entries(ports).map(([name, port]) => [name, String(port)])),
  COMPOSE_PROJECT_NAME: project,
  COMPOSE_FILE: files.join(delimiter),
};
let started: StartedDockerComposeEnvironment;
let observer: Observer;

function shell(script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
  return run('sh', ['-ec', script], { cwd: folder, env: { ...env, ...variables }, timeoutMs: dockerMs });
}

/** Runs the last block of commands under a heading of the README. */
async function follow(heading: string, variables?: Readonly<Record<string, string>>): Promise<string> {
  const sections = (await readFile(join(folder, 'README.md'), 'utf8')).split(/^## /m);
  const block = sections
    .find((section) => section.startsWith(`${heading}\n`))
    ?.match(/(^ {4}.*\n)+/gm)
    ?.at(-1);
  if (block === undefined) throw new Error(`the README has no commands under "${heading}"`);
  return shell(block, variables);
}

function up(): Promise<StartedDockerComposeEnvironment> {
  return new DockerComposeEnvironment(folder, files)
    .withProjectName(project)
    .withEnvironment(env)
    .withDefaultWaitStrategy(Wait.forAll([]))
    .withWaitStrategy('consumer-1', Wait.forLogMessage('table public.ticks: INSERT'))
    .withStartupTimeout(600_000)
    .up();
}

async function get(port: number, path: string): Promise<string> {
  const options = { headers: { Accept: 'text/html' }, signal: AbortSignal.timeout(20_000) };
  const response = await fetch(`http://127.0.0.1:${port}${path}`, options);
  if (!response.ok) throw new Error(`${path}: status ${response.status}`);
  return response.text();
}

/** The numbers that the service `consumer` has printed, also in containers that are gone. */
const ticks = new Set<number>();

async function readTicks(): Promise<void> {
  const printed = await shell('docker compose logs consumer');
  for (const [, id] of printed.matchAll(/public\.ticks: INSERT: id\[integer\]:(\d+) /g)) ticks.add(Number(id));
}

async function expectNothingLost(withoutWritesMs?: number): Promise<void> {
  expect(await observer.failures(withoutWritesMs)).toEqual([]);
  const [row] = await until('the last tick', () =>
    observer.query<{ last: number }>('select max(id) as last from ticks'),
  );
  const last = row?.last ?? Infinity;
  await until('the service consumer to print a new row', () => readTicks().then(() => ticks.has(last + 1)));
  expect(Array.from({ length: last }, (_, at) => at + 1).filter((id) => !ticks.has(id))).toEqual([]);
}

async function isReplaced(leader: string): Promise<boolean> {
  return (leaderName(await observer.keys()) ?? leader) !== leader;
}

function untilReplaced(leader: string): Promise<boolean> {
  return until(`a successor of ${leader}`, () => isReplaced(leader));
}

async function printLogs(): Promise<void> {
  console.info(await shell('docker compose ps --all; docker compose logs --tail 60 2>&1').catch(String));
}

beforeAll(async () => {
  const engine = await openEngine(sandbox);
  const images = {
    NODE_IMAGE: 'node:26-bookworm-slim',
    POSTGRES_IMAGE: 'postgres:18-bookworm',
    CONSUL_IMAGE: 'hashicorp/consul:1.20',
    HAPROXY_IMAGE: 'haproxy:2.8',
    PROMETHEUS_IMAGE: 'prom/prometheus:v2.53.0',
  } as const;
  const shipped = await shell('cat Dockerfile docker-compose.yml');
  for (const [variable, name] of Object.entries(images)) {
    expect(shipped).toMatch(new RegExp(`${variable}(=|:-)${name}`));
    env[variable] = await baseImage(sandbox, engine, name);
  }
  // The verdict asks each server directly.
  const services = Object.entries(members).map(
    ([name, port]) => [name, { ports: [`127.0.0.1:${port}:5432`] }] as const,
  );
  await writeFile(join(sandbox.folder, 'override.yml'), stringify({ services: Object.fromEntries(services) }));
  await engine.reach(Object.values({ ...members, ...ports }));
  engine.atClose(() => shell('docker compose down --volumes --rmi local --timeout 0'));
  // All five services have the same build. Without BuildKit they would not share its work.
  const others = ['node2', 'node3', 'client', 'consumer'].map(
    (name) => `docker tag ${project}-node1 ${project}-${name}`,
  );
  await shell(['docker compose build node1', ...others].join('\n'));
  started = await up();
  observer = new Observer({ scope: 'demo', consul: ports.CONSUL_UI_PORT, primary: ports.PRIMARY_PORT, members });
});

beforeEach(() => onTestFailed(printLogs));

afterAll(async () => {
  // It is not set if the cluster did not start.
  const stopping = (observer as Observer | undefined)?.stop();
  await sandbox.close();
  await stopping;
});

test('it starts with a slot that is ready on both standbys, and takes another one', async () => {
  await until('HAProxy to route to the primary', () => follow('Add a slot'));
  await observer.startTraffic();
  await observer.untilHealthy();
  const printed = await until('every slot to be ready', () => follow('Start'));
  for (const expected of ['node1', 'node2', 'node3', 'ticks', 'orders', 'INSERT']) expect(printed).toContain(expected);
  await expectNothingLost();
});

test('the page and the metrics are served, and every port is on 127.0.0.1', async () => {
  const page = await until('the page', () => get(ports.PAGE_PORT, '/'));
  const linked = page.match(/(?<=(src|href)="\/?)page\/[\w.-]+/g) ?? [];
  expect(linked).toEqual(expect.arrayContaining(['page/main.js', 'page/style.css']));
  for (const path of linked) await until(path, () => get(ports.PAGE_PORT, `/${path}`));
  await until('Prometheus to have the metrics of all members', async () => {
    const answer = await get(ports.PROMETHEUS_PORT, '/api/v1/query?query=slotkeeper_info');
    return Object.keys(members).every((name) => answer.includes(`${name}:8008`));
  });
  expect(await shell('docker compose logs node1 node2 node3')).not.toMatch(/REST interface failed|agent exited/);
  const addresses = (await shell('docker compose ps --format "{{.Ports}}"')).match(/\S+(?=:\d+->)/g);
  expect(new Set(addresses)).toEqual(new Set(['127.0.0.1']));
});

test('the image runs the bundle with its code cache', async () => {
  const script = "import('/opt/slotkeeper/dist/bundle.js').then((it) => console.log(it.loadBundle().isCached))";
  expect(await shell('docker compose exec node1 node --eval "$script"', { script })).toBe('true\n');
});

test('the slots survive when the leader is killed', async () => {
  const leader = await observer.untilHealthy();
  await follow('Fail over', { leader });
  await untilReplaced(leader);
  await expectNothingLost();
  await follow('Bring the member back');
  await observer.untilHealthy();
});

testWhere(!isCiSelection)('the slots survive a switchover', async () => {
  const leader = await observer.untilHealthy();
  // It is refused while the standby lags.
  await until('the switchover', async () => (await isReplaced(leader)) || follow('Switch over'));
  await untilReplaced(leader);
  await expectNothingLost();
});

testWhere(!isCiSelection)('the slots survive when the leader is stopped', async () => {
  const leader = await observer.untilHealthy();
  await started.getContainer(`${leader}-1`).stop({ remove: false, timeout: 120_000 });
  await untilReplaced(leader);
  await expectNothingLost();
});

testWhere(!isCiSelection)('the data, the configuration and the slots survive down and up', async () => {
  // The consumer's output is removed with its container.
  await shell('docker compose stop consumer');
  await readTicks();
  await started.down({ removeVolumes: false });
  started = await up();
  await expectNothingLost(600_000);
  await observer.untilHealthy();
});
