// Makes what people install, in `packages/`: `npm run package [-- --arch x64|arm64] [npm] [deb] [rpm] [image]`, all of it by default.
// The packages bring their own Node.js along: distributions have none that is supported for as long as a database host runs.

import { chmod, copyFile, cp, mkdir, mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { unpackPackage } from '../test/sandbox/npm-package.ts';
import { nodeReleases } from '../test/sandbox/releases.ts';
import { run } from '../test/sandbox/run.ts';
import { addDebianFiles } from './package/debian.ts';
import { completionScript, manPage } from './package/man-page.ts';
import { copyManual } from './package/manual.ts';
import { removeWhatOnlyDevelopersRead } from './package/prune.ts';
import { put, removeExecutePermission } from './package/tree.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
const parts = join(root, 'scripts', 'package');
const outputs = join(root, 'packages');
/** A tool that is interrupted leaves the beginning of a package here, where nobody takes it for one. */
const drafts = join(outputs, `.unfinished-${process.pid}`);
const packingMs = 600_000;

/** What Node.js, Debian, Red Hat and Docker call the same machine. */
const machines = {
  x64: { deb: 'amd64', rpm: 'x86_64', docker: 'linux/amd64' },
  arm64: { deb: 'arm64', rpm: 'aarch64', docker: 'linux/arm64' },
} as const;
type Arch = keyof typeof machines;

const { version, description: summary } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as {
  readonly version: string;
  readonly description: string;
};
const description =
  "One agent runs beside each PostgreSQL server and its host's Consul agent. It keeps the slots of change-data-capture consumers on the standbys.";

/** Makes one kind of package out of the tree for that kind of machine. Resolves to what was made. */
type Maker = (tree: string, arch: Arch) => Promise<string>;

const makers: Readonly<Record<string, Maker>> = {
  npm: async () => {
    await run('npm', ['pack', '--ignore-scripts', '--pack-destination', drafts], { cwd: root, timeoutMs: packingMs });
    return finished(`slotkeeper-${version}.tgz`);
  },

  deb: async (tree, arch) => {
    const file = join(drafts, debFile(arch));
    const own = await mkdtemp(join(tmpdir(), 'slotkeeper-deb-'));
    try {
      // Hard links: the other packages must not get Debian's files.
      await run('cp', ['--archive', '--link', `${tree}/.`, own]);
      await addDebianFiles(own, { version, summary, description, architecture: machines[arch].deb });
      await run('dpkg-deb', ['--root-owner-group', ...compression.deb, '--build', own, file], { timeoutMs: packingMs });
    } finally {
      await rm(own, { recursive: true, force: true });
    }
    return finished(debFile(arch));
  },

  rpm: async (tree, arch) => {
    const top = await mkdtemp(join(tmpdir(), 'slotkeeper-rpm-'));
    const defined = {
      ...{ _topdir: top, _rpmdir: drafts, _rpmfilename: '%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}.rpm' },
      ...{ given_version: version, given_summary: summary, given_description: description, given_tree: tree },
      given_payload: compression.rpm,
    };
    const defines = Object.entries(defined).flatMap(([name, value]) => ['--define', `${name} ${value}`]);
    const spec = join(parts, 'slotkeeper.spec');
    await run('rpmbuild', ['-bb', '--target', machines[arch].rpm, ...defines, spec], { timeoutMs: packingMs });
    await rm(top, { recursive: true });
    return finished(`slotkeeper-${version}-1.${machines[arch].rpm}.rpm`);
  },

  image: async (_tree, arch) => {
    const file = debFile(arch);
    const tag = `slotkeeper:${version}`;
    const options = ['--platform', machines[arch].docker, '--build-arg', `PACKAGE=${file}`, '--tag', tag];
    const base = process.env['BASE_IMAGE'];
    if (base !== undefined) options.push('--build-arg', `BASE_IMAGE=${base}`);
    await run('docker', ['build', ...options, '--file', join(parts, 'Dockerfile'), outputs], { timeoutMs: packingMs });
    return tag;
  },
};

async function finished(file: string): Promise<string> {
  await rename(join(drafts, file), join(outputs, file));
  return `packages/${file}`;
}

function debFile(arch: Arch): string {
  return `slotkeeper_${version}_${machines[arch].deb}.deb`;
}

/** Every file where it is on a host. */
async function layOut(tree: string, arch: Arch): Promise<void> {
  const program = join(tree, 'usr/lib/slotkeeper');
  await mkdir(program, { recursive: true });
  for (const file of ['package.json', 'package-lock.json', '.npmrc'])
    await copyFile(join(root, file), join(program, file));
  await run('npm', ['ci', '--omit=dev', '--ignore-scripts'], { cwd: program, timeoutMs: packingMs });
  await cp(join(root, 'dist'), join(program, 'dist'), { recursive: true });
  await removeWhatOnlyDevelopersRead(program);
  // Their first lines name a Node.js of the system. Only the launcher runs them, with the packaged one.
  await removeExecutePermission(program);

  const runtime = await mkdtemp(join(tmpdir(), 'slotkeeper-node-'));
  const unpacked = await unpackPackage(`node-linux-${arch}`, nodeReleases[arch], runtime);
  await put(tree, 'usr/lib/slotkeeper/node', await readFile(join(unpacked, 'bin/node')), 0o755);
  await put(tree, 'usr/lib/slotkeeper/LICENSE.node', await readFile(join(unpacked, 'LICENSE')));
  await rm(runtime, { recursive: true });
  // A code cache serves only the Node.js that wrote it. Without one, the program compiles its bundle at each start.
  await rm(join(program, 'dist/program.cache'), { force: true });
  if (arch === process.arch && process.platform === 'linux')
    await run(join(program, 'node'), [join(root, 'scripts/code-cache.js'), join(program, 'dist')]);

  const part = (name: string): Promise<Buffer> => readFile(join(parts, name));
  await put(tree, 'usr/bin/slotkeeper', await part('launcher'), 0o755);
  await put(tree, 'usr/lib/slotkeeper/service-hook', await part('service-hook'), 0o755);
  await put(tree, 'usr/lib/slotkeeper/validate-running.js', await part('validate-running.js'));
  await put(tree, 'usr/lib/systemd/system/slotkeeper.service', await part('slotkeeper.service'));
  await put(tree, 'usr/lib/systemd/system/slotkeeper-connect.service', await part('slotkeeper-connect.service'));
  await put(tree, 'usr/share/polkit-1/rules.d/slotkeeper.rules', await part('slotkeeper.rules'));
  await put(tree, 'etc/slotkeeper/slotkeeper.yml', await part('slotkeeper.yml'));
  await put(tree, 'usr/share/man/man1/slotkeeper.1.gz', gzipSync(await manPage(version, summary), { level: 9 }));
  await put(tree, 'usr/share/bash-completion/completions/slotkeeper', await completionScript());
  await copyManual(root, join(tree, 'usr/share/doc/slotkeeper'));
}

const { values, positionals } = parseArgs({
  options: { arch: { type: 'string' }, fast: { type: 'boolean' } },
  allowPositionals: true,
});
/** `--fast` is for packages that only tests install. */
const compression =
  values.fast === true ? { deb: ['-Zgzip', '-z1'], rpm: 'w1.gzdio' } : { deb: ['-Zxz', '-z6'], rpm: 'w6.xzdio' };
const arch = values.arch ?? process.arch;
const asked = positionals.length > 0 ? positionals : Object.keys(makers);
// The image is made of the .deb.
const kinds = asked.includes('image') && !asked.includes('deb') ? ['deb', ...asked] : asked;
const unknown = kinds.find((kind) => !Object.hasOwn(makers, kind));
if (!(arch === 'x64' || arch === 'arm64') || unknown !== undefined) {
  console.error(
    `usage: npm run package -- [--fast] [--arch ${Object.keys(machines).join('|')}] [${Object.keys(makers).join('] [')}]`,
  );
  process.exitCode = 2;
} else {
  process.umask(0o022);
  await mkdir(drafts, { recursive: true });
  const tree = await mkdtemp(join(tmpdir(), 'slotkeeper-package-'));
  try {
    await chmod(tree, 0o755);
    await layOut(tree, arch);
    for (const kind of kinds) {
      try {
        console.log(`slotkeeper: ${(await makers[kind]?.(tree, arch)) ?? ''}`);
      } catch (error) {
        // The others may still be of use: what is missing here is a tool, as a rule.
        console.error(`slotkeeper: no ${kind}: ${error instanceof Error ? error.message : String(error)}`);
        process.exitCode = 1;
      }
    }
  } finally {
    for (const folder of [tree, drafts]) await rm(folder, { recursive: true, force: true });
  }
}
