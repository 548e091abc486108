// A Docker engine with its own network, mounts, processes and data, for machines where none runs. Nothing is installed.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { basename, delimiter, join } from 'node:path';
import process from 'node:process';
import { condaProgram } from '../../sandbox/fetch-conda.ts';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { childrenOf, signalProcess } from '../../sandbox/system.ts';
import { debianPackages, librariesOf } from '../consumers/debian.ts';
import { eventually } from '../eventually.ts';
import { scriptAsRoot } from '../network/relay.ts';
import type { Engine } from './engine.ts';

const composeVersion = '5.5.1';
/** The weight of all containers together, in processes. More would starve other tests while an image is built. */
const cpuWeight = 4;
const timeoutMs = 240_000;

/** The kernel ends every process and mount of these namespaces with their first process. */
const namespaces = ['--net', '--mount', '--ipc', '--pid', '--fork', '--kill-child', '--mount-proc'];
/** The data is in memory, because writing a gigabyte of images would stall the disk for every other test. */
const daemons = `
  mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs "$0/docker" && ip link set lo up || exit
  containerd --config "$0/containerd.toml" &
  until [ -S /run/containerd/containerd.sock ]; do kill -0 $! || exit; sleep 0.1; done
  exec dockerd --config-file "$0/daemon.json"`;

/** Needs root, apt, iptables and micromamba. Changes this process's environment so that clients use the engine. */
export async function startOwnEngine(sandbox: Sandbox): Promise<Engine> {
  if (process.geteuid?.() !== 0) throw new Error('this suite needs a running Docker engine, or root to start one');
  const [programs, compose] = await Promise.all([
    debianPackages('docker.io', 'containerd', 'runc', 'tini'),
    condaProgram('docker-compose', composeVersion),
  ]);
  const folder = await sandbox.makeFolder('engine');
  const group = basename(sandbox.folder);
  await writeConfiguration(folder, group);
  for (const name of ['docker', 'cli-plugins']) await mkdir(join(folder, name));
  await symlink(compose, join(folder, 'cli-plugins/docker-compose'));
  Object.assign(process.env, {
    PATH: [join(programs, 'usr/bin'), join(programs, 'usr/sbin'), process.env['PATH'], '/usr/sbin'].join(delimiter),
    DOCKER_HOST: `unix://${folder}/docker.sock`,
    DOCKER_CONFIG: folder,
    // Compose can use BuildKit only through buildx, which Debian 12 lacks.
    DOCKER_BUILDKIT: '0',
    // The reaper's image cannot be pulled, and all containers end with the engine.
    TESTCONTAINERS_RYUK_DISABLED: 'true',
    TESTCONTAINERS_HOST_OVERRIDE: '127.0.0.1',
  });

  const engine = await sandbox.spawn({
    name: 'engine',
    command: 'unshare',
    args: [...namespaces, 'docker-init', '--', 'sh', '-c', daemons, folder],
    logFile: join(folder, 'engine.log'),
    env: { LD_LIBRARY_PATH: await librariesOf(programs) },
  });
  sandbox.atClose(() => stop(engine, group));
  await shareFairly(group);
  await eventually(async () => !engine.running || run('docker', ['info']), {
    what: 'the Docker engine',
    timeoutMs,
    intervalMs: 500,
  });
  if (!engine.running) throw new Error(`the Docker engine did not start:\n${await engine.logTail()}`);
  return { mayPull: false, reach: (ports) => forward(sandbox, engine, folder, ports), atClose: () => undefined };
}

async function writeConfiguration(folder: string, group: string): Promise<void> {
  // The plugin `opt` would create /opt/containerd.
  const unused = ['io.containerd.internal.v1.opt', 'io.containerd.grpc.v1.cri'];
  const containerd = `version = 2\nroot = "${folder}/containerd"\ndisabled_plugins = ${JSON.stringify(unused)}\n`;
  await writeFile(join(folder, 'containerd.toml'), containerd);
  const daemon = {
    hosts: [`unix://${folder}/docker.sock`],
    group: 'root',
    containerd: '/run/containerd/containerd.sock',
    'data-root': join(folder, 'docker'),
    'deprecated-key-path': join(folder, 'key.json'),
    // A relative name keeps the containers within the limits of this process's control groups.
    'cgroup-parent': group,
    'exec-opts': ['native.cgroupdriver=cgroupfs'],
    // A container's own loopback interface, so that unknown names fail at once.
    dns: ['127.0.0.1'],
  };
  await writeFile(join(folder, 'daemon.json'), JSON.stringify(daemon));
}

/** By default all containers together get as much CPU time as one process does, which starves them on a busy machine. */
async function shareFairly(group: string): Promise<void> {
  const own = /^\d+:cpu(?:,cpuacct)?:(.*)$/m.exec(await readFile('/proc/self/cgroup', 'utf8'))?.[1];
  // With version 2 of control groups, the weight is the service manager's business.
  if (own === undefined) return;
  const path = join('/sys/fs/cgroup/cpu', own, group);
  await mkdir(path, { recursive: true });
  await writeFile(join(path, 'cpu.shares'), String(cpuWeight * 1024));
}

async function stop(engine: SandboxProcess, group: string): Promise<void> {
  // `unshare` exits after its child, and that only after every other process of the namespace.
  if (engine.running) for (const first of await childrenOf(engine.pid)) signalProcess(first, 'SIGKILL');
  await engine.exited;
  // Control groups belong to no namespace.
  for (const path of await controlGroupsNamed(group))
    await eventually(() => run('find', [path, '-depth', '-type', 'd', '-delete']), {
      what: `${path} to be empty`,
      timeoutMs,
    });
}

/** They are below this process's group or its parent, in each hierarchy. */
async function controlGroupsNamed(name: string): Promise<readonly string[]> {
  const own = (await readFile('/proc/self/cgroup', 'utf8')).matchAll(/^\d+:(?:name=)?(.*?):(.*)$/gm);
  const paths = [...own].flatMap(([, controller = '', path = '']) =>
    (controller === '' ? ['', 'unified'] : [controller]).flatMap((hierarchy) =>
      ['/', path, join(path, '..')].map((parent) => join('/sys/fs/cgroup', hierarchy, parent, name)),
    ),
  );
  return [...new Set(paths)].filter((path) => existsSync(path));
}

/** Node.js cannot enter a namespace, so each connection passes through a Unix socket that a relay inside serves. */
async function forward(
  sandbox: Sandbox,
  engine: SandboxProcess,
  folder: string,
  ports: readonly number[],
): Promise<void> {
  const routes = ports.map((port) => ({ path: join(folder, `${port}.sock`), host: '127.0.0.1', port }));
  const { command, args } = scriptAsRoot('relay-main.ts', JSON.stringify(routes));
  await sandbox.spawn({
    name: 'relay',
    command: 'nsenter',
    args: [`--net=/proc/${engine.pid}/ns/net`, command, ...args],
    logFile: join(folder, 'relay.log'),
  });
  await eventually(() => routes.every(({ path }) => existsSync(path)), { what: 'the relay', timeoutMs });
  for (const { path, host, port } of routes) {
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect(path);
      near.on('error', () => undefined).on('close', () => far.destroy());
      far.on('error', () => near.destroy());
      near.pipe(far).pipe(near);
    });
    await once(server.listen(port, host).unref(), 'listening');
  }
}
