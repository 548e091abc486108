// The base images: the real ones where they can be pulled, or else stand-ins that are started in the same way.

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { shippedNode } from '../../sandbox/shipped-node.ts';
import { debianPackages, librariesOf } from '../consumers/debian.ts';
import { debianRoot } from '../hosts/hosts.ts';
import { docker, dockerMs, type Engine } from './engine.ts';
import { type HostImage, importHostImage, systemPath } from './host-image.ts';
import { offlineNpm } from './offline-npm.ts';

export const projectRoot = join(import.meta.dirname, '../../..');

type Maker = (sandbox: Sandbox, tag: string) => Promise<unknown>;

const fromHost =
  (describe: (sandbox: Sandbox) => Promise<HostImage>): Maker =>
  async (sandbox, tag) =>
    importHostImage(sandbox, tag, await describe(sandbox));

const standIns = {
  'node:26-bookworm-slim': fromHost(async (sandbox) => ({
    ...(await offlineNpm(sandbox, projectRoot)),
    programs: [await shippedNode()],
  })),
  'postgres:15-bookworm': fromHost(() => postgresImage(15)),
  'postgres:16-bookworm': fromHost(() => postgresImage(16)),
  'postgres:18-bookworm': fromHost(() => postgresImage(18)),
  'hashicorp/consul:1.20': fromHost(async () => ({
    programs: [(await findConsul()).file],
    scripts: { entry: 'shift; exec consul agent -data-dir=/consul/data -config-dir=/consul/config "$@"' },
    writable: ['/consul/data', '/consul/config'],
    instructions: ['USER service', 'VOLUME /consul/data', 'ENTRYPOINT ["entry"]'],
  })),
  'haproxy:2.8': fromHost(async () => {
    const unpacked = await debianPackages('haproxy');
    return {
      programs: [join(unpacked, 'usr/sbin/haproxy')],
      libraryPath: await librariesOf(unpacked),
      instructions: ['USER service', 'CMD ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]'],
    };
  }),
  'prom/prometheus:v2.53.0': fromHost(async () => ({
    programs: [join(await debianPackages('prometheus'), 'usr/bin/prometheus')],
    writable: ['/prometheus'],
    instructions: [
      'USER service',
      'CMD ["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]',
    ],
  })),
  // The root of the suite `docs`, without PostgreSQL. Without sources, apt can install only what it has already.
  'debian:bookworm-slim': async (_sandbox, tag) => {
    const script =
      'tar -c -C "$0" --exclude=./etc/apt/sources.list --exclude="./usr/*/postgresql*" . | docker import - "$1"';
    return run('bash', ['-o', 'pipefail', '-c', script, await debianRoot('postgresql', 'polkitd'), tag], {
      timeoutMs: dockerMs,
    });
  },
} as const satisfies Readonly<Record<string, Maker>>;

/** The name under which the engine has that image or its stand-in. Reports which it is. */
export async function baseImage(sandbox: Sandbox, engine: Engine, name: keyof typeof standIns): Promise<string> {
  if (engine.mayPull && (await docker('pull', '--quiet', name).catch(() => null)) !== null) {
    console.info(`${name} is the real image`);
    return name;
  }
  const tag = ownTag(sandbox, engine, `stand-in-${name.replace(/\W/g, '-')}`);
  await standIns[name](sandbox, tag);
  console.info(`${name} cannot be pulled; a stand-in was made from this machine's programs`);
  return tag;
}

/** A name for an image that is removed with the sandbox. */
export function ownTag(sandbox: Sandbox, engine: Engine, name: string): string {
  const tag = `${basename(sandbox.folder).toLowerCase()}-${name}`;
  engine.atClose(() => docker('image', 'rm', '--force', tag));
  return tag;
}

export async function postgresImage(major: number): Promise<HostImage> {
  const { binDir } = await findPostgres(major);
  const prefix = dirname(binDir);
  const debian = [`/usr/share/postgresql/${major}`, '/usr/share/zoneinfo'];
  return {
    folders: [
      ...[binDir, join(prefix, 'lib'), '/usr/lib/locale/C.utf8'],
      ...(existsSync(join(prefix, 'share')) ? [join(prefix, 'share')] : debian),
    ],
    // Like the real image, it has the libraries that Node.js needs.
    librariesFor: [
      process.execPath,
      ...(await readdir(binDir)).filter((name) => /^(p[gso]|initdb)/.test(name)).map((name) => join(binDir, name)),
    ],
    writable: ['/var/lib/postgresql', '/var/run/postgresql'],
    instructions: [`ENV LANG=C.UTF-8 PATH=${systemPath}:${binDir}`],
  };
}
