// The agent's own image beside PostgreSQL's, with which it shares the data directory and the socket.

import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { leaderName } from '../../../../src/domain/cluster.ts';
import { Sandbox } from '../../../sandbox/processes.ts';
import { CommandFailed, run } from '../../../sandbox/run.ts';
import { docker, type Engine, openEngine } from '../../../support/docker/engine.ts';
import { importHostImage } from '../../../support/docker/host-image.ts';
import { baseImage, ownTag, postgresImage, projectRoot } from '../../../support/docker/images.ts';
import { Observer, until } from '../../../support/docker/observer.ts';
import { Site } from '../../../support/docker/site.ts';
import { builtDeb } from '../../../support/hosts/deb.ts';
import { fetchPatroni } from '../../../support/patroni/fetch.ts';

const names = ['node1', 'node2'] as const;
const dataDir = '/var/lib/postgresql/main';
const agentFile = '/etc/slotkeeper/slotkeeper.yml';
const shared = ['--user=postgres', '--volume=/var/lib/postgresql', '--volume=/var/run/postgresql'];
const pgHba = [
  'local all all trust',
  'local replication all trust',
  'host all all all trust',
  'host replication all all trust',
];

const sandbox = await Sandbox.open();
let engine: Engine;
let agentImage: string;
let consulImage: string;

beforeAll(async () => {
  engine = await openEngine(sandbox);
  consulImage = await baseImage(sandbox, engine, 'hashicorp/consul:1.20');
  agentImage = ownTag(sandbox, engine, 'agent');
  await docker(
    ...['build', '--tag', agentImage, '--file', join(projectRoot, 'scripts/package/Dockerfile')],
    ...[
      `--build-arg=BASE_IMAGE=${await baseImage(sandbox, engine, 'debian:bookworm-slim')}`,
      `--build-arg=PACKAGE=${basename(builtDeb)}`,
    ],
    dirname(builtDeb),
  );
});

afterAll(() => sandbox.close());

test('the image has a code cache that its Node.js accepts', async () => {
  const script = "import('/usr/lib/slotkeeper/dist/bundle.js').then((it) => console.log(it.loadBundle().isCached))";
  const node = ['--rm', '--network=none', '--entrypoint=/usr/lib/slotkeeper/node', agentImage];
  expect(await docker('run', ...node, '--eval', script)).toBe('true\n');
});

function configOf(name: string, more: object = {}): Record<string, unknown> {
  return {
    scope: 'shop',
    name,
    consul: { host: 'consul:8500' },
    restapi: { listen: '127.0.0.1:8008' },
    postgresql: {
      listen: '0.0.0.0:5432',
      connect_address: `${name}:5432`,
      data_dir: dataDir,
      use_unix_socket: true,
      ...more,
    },
  };
}

/** Starts Consul, and with `startServer` each member's server. */
async function startSite(
  title: string,
  startServer: (site: Site, name: string, options: readonly string[]) => Promise<void>,
): Promise<{ readonly site: Site; readonly observer: Observer }> {
  const site = await Site.open(sandbox, engine, title);
  const consul = await site.publish(8500);
  const dev = ['agent', '-dev', '-client=0.0.0.0', '-log-level=warn', '-hcl=disable_update_check=true'];
  await site.start('consul', consul.option, consulImage, ...dev);
  const ports = { node1: await site.publish(5432), node2: await site.publish(5432) };
  const members = { node1: ports.node1.port, node2: ports.node2.port };
  const observer = new Observer({ scope: 'shop', consul: consul.port, members });
  onTestFailed(() => site.printLogs());
  onTestFinished(async () => {
    await observer.stop();
    for (const name of names) await docker('kill', site.idOf(`${name}-agent`), site.idOf(name)).catch(() => undefined);
  });
  for (const name of names) {
    await startServer(site, name, [...shared, ports[name].option]);
    await until(`the server of ${name}`, () => site.exec(name, 'pg_isready', '--host=127.0.0.1'));
  }
  return { site, observer };
}

/** A primary and its standby. As in PostgreSQL's own image, each postmaster is its container's main process. */
async function startPair(
  title: string,
  major: 15 | 16 | 18,
  ...options: readonly string[]
): ReturnType<typeof startSite> {
  const image = await baseImage(sandbox, engine, `postgres:${major}-bookworm`);
  const primary = `initdb --no-sync --data-checksums && printf '%s\\n' '${pgHba.join("' '")}' >$PGDATA/pg_hba.conf`;
  const standby =
    'pg_basebackup -D $PGDATA --host=node1 --checkpoint=fast --write-recovery-conf --create-slot --slot=node2';
  const start =
    "exec postgres -c listen_addresses='*' -c wal_level=logical -c unix_socket_directories=/var/run/postgresql";
  return startSite(title, (site, name, common) =>
    site.start(
      ...[name, ...common, ...options, `--env=PGDATA=${dataDir}`, '--stop-signal=SIGINT', '--entrypoint=sh', image],
      ...['-c', `${name === 'node1' ? primary : standby} && ${start}`],
    ),
  );
}

async function startAgent(site: Site, name: string, config: object, ...options: readonly string[]): Promise<void> {
  const file = await site.file(agentFile, JSON.stringify(config));
  await site.start(`${name}-agent`, `--volumes-from=${site.idOf(name)}`, file, ...options, agentImage);
}

async function declareSlot(site: Site, observer: Observer, section = 'slots'): Promise<void> {
  await until('a leader', async () => leaderName(await observer.keys()));
  await observer.query('create table orders (id bigint primary key); create publication orders for table orders');
  const slot = `${section}.orders={type: logical, database: postgres, plugin: pgoutput}`;
  await site.exec('node1-agent', 'slotkeeper', 'edit-config', '--force', '--set', slot);
}

/** The warnings and errors of `doctor`. */
async function complaints(site: Site, name: string): Promise<readonly string[]> {
  const printed = await site.exec(`${name}-agent`, 'slotkeeper', 'doctor', '--json').catch((error: unknown) => {
    if (error instanceof CommandFailed) return error.output;
    throw error;
  });
  const { findings } = JSON.parse(printed) as {
    findings: readonly { state: string; subject: string; found: string }[];
  };
  return findings.flatMap(({ state, subject, found }) => (state === 'ok' ? [] : `${state} ${subject}: ${found}`));
}

const waiting = { timeout: 120_000, interval: 2_000 };

test.each([
  { major: 16, isVisible: false },
  { major: 18, isVisible: true },
] as const)('ha: observe keeps a slot on $major; shared PID namespace: $isVisible', async ({ major, isVisible }) => {
  const { site, observer } = await startPair(`observe${major}`, major, '--init');
  for (const name of names)
    await startAgent(site, name, configOf(name), ...(isVisible ? [`--pid=container:${site.idOf(name)}`] : []));
  await declareSlot(site, observer);
  await observer.startTraffic();
  await observer.untilHealthy();
  // These servers are not prepared for the return of a former primary.
  const others = async (): Promise<readonly string[]> =>
    (await complaints(site, 'node2')).filter((line) => !line.startsWith('warning manual failover'));
  await expect.poll(others, waiting).toEqual([]);
  await docker('stop', '--time=120', site.idOf('node1'));
  if (isVisible) await site.exec('node2-agent', 'slotkeeper', 'promote', '--force');
  else await site.exec('node2', 'psql', '--host=127.0.0.1', '--command=select pg_promote()');
  expect(await observer.failures()).toEqual([]);
});

test('ha: beside keeps a slot through a switchover of Patroni', async () => {
  const { python, modules } = await fetchPatroni();
  const library = (await run(python, ['-c', 'import sysconfig; print(sysconfig.get_path("stdlib"))'])).trim();
  const extensions = (await run('find', [join(library, 'lib-dynload'), modules, '-name', '*.so'])).trim().split('\n');
  // It may be installed in a private home.
  const inside = '/opt/python/bin/python3';
  const image = ownTag(sandbox, engine, 'patroni');
  const postgres = await postgresImage(18);
  await importHostImage(sandbox, image, {
    ...postgres,
    librariesFor: [...(postgres.librariesFor ?? []), python, ...extensions],
  });
  const patroniConfig = (name: string): object => ({
    ...configOf(name, {
      pg_hba: pgHba,
      parameters: { unix_socket_directories: '/var/run/postgresql' },
      authentication: {
        superuser: { username: 'postgres' },
        replication: { username: 'replicator', password: 'secret' },
      },
    }),
    restapi: {
      listen: '0.0.0.0:8008',
      connect_address: `${name}:8008`,
      authentication: { username: 'operator', password: 'secret' },
    },
    bootstrap: {
      initdb: ['data-checksums', 'no-sync'],
      dcs: { loop_wait: 2, ignore_slots: [{ type: 'logical' }], postgresql: { parameters: { wal_level: 'logical' } } },
    },
  });
  const { site, observer } = await startSite('beside', async (site, name, options) => {
    const places = { [python]: inside, [library]: `/opt/python/lib/${basename(library)}`, [modules]: '/opt/patroni' };
    const mounts = Object.entries(places).map(([path, place]) => `--volume=${path}:${place}:ro`);
    const file = await site.file('/patroni.yml', JSON.stringify(patroniConfig(name)));
    const patroni = [inside, '-m', 'patroni', '/patroni.yml'];
    await site.start(name, ...options, ...mounts, file, '--init', '--env=PYTHONPATH=/opt/patroni', image, ...patroni);
  });
  for (const name of names) await startAgent(site, name, patroniConfig(name), `--network=container:${site.idOf(name)}`);
  await declareSlot(site, observer, 'failover_slots.slots');
  await observer.startTraffic();
  await observer.untilHealthy();
  const switchover = ['-c', '/patroni.yml', 'switchover', '--force', '--candidate=node2'];
  await site.exec('node1', inside, '-c', 'from patroni.ctl import ctl; ctl()', ...switchover);
  await until('node2 to lead', async () => leaderName(await observer.keys()) === 'node2');
  expect(await observer.failures()).toEqual([]);
  expect(await observer.untilHealthy()).toBe('node2');
});

test.each([
  { isVisible: false, cause: 'its processes are not visible', refusal: 'its processes are not visible' },
  { isVisible: true, cause: 'the main process of its container', refusal: "ha: manage needs PostgreSQL's programs" },
])(
  'the file copy of 15 and ha: manage are refused; shared PID namespace: $isVisible',
  async ({ isVisible, cause, refusal }) => {
    const { site, observer } = await startPair(`refused-${isVisible}`, 15, '--init');
    const optionsOf = (name: string): readonly string[] => (isVisible ? [`--pid=container:${site.idOf(name)}`] : []);
    await startAgent(site, 'node2', { ...configOf('node2'), ha: 'manage' }, ...optionsOf('node2'));
    expect(await docker('wait', site.idOf('node2-agent'))).toBe('1\n');
    expect(await site.log('node2-agent')).toContain(refusal);
    await docker('rm', site.idOf('node2-agent'));

    for (const name of names) await startAgent(site, name, configOf(name), ...optionsOf(name));
    await expect
      .poll(() => site.log('node2-agent'), waiting)
      .toMatch(new RegExp(`cannot restart its server: .*${cause}`));
    await declareSlot(site, observer);
    await expect
      .poll(() => complaints(site, 'node2'), waiting)
      .toContainEqual(expect.stringMatching(/^error restart_impossible/));
    expect(await site.log('node2-agent')).not.toContain('Restarting PostgreSQL');
    expect(await site.log('node2')).not.toContain('shutdown request');
  },
);
