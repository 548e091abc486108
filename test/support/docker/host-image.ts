// Makes an image from this machine's own files, which takes seconds and needs no registry.

import { chmod, copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Sandbox } from '../../sandbox/processes.ts';
import { CommandFailed, run } from '../../sandbox/run.ts';
import { dockerMs } from './engine.ts';

export interface HostImage {
  /** Copied to /usr/local/bin, with their libraries. */
  readonly programs?: readonly string[];
  /** Copied to the same paths. */
  readonly folders?: readonly string[];
  /** Programs that are not copied to /usr/local/bin, but whose libraries are needed. */
  readonly librariesFor?: readonly string[];
  /** Where libraries are that the system lacks. */
  readonly libraryPath?: string;
  /** Shell scripts in /usr/local/bin, by name. */
  readonly scripts?: Readonly<Record<string, string>>;
  /** Empty folders that every user may write to. */
  readonly writable?: readonly string[];
  /** Dockerfile instructions such as ENV and ENTRYPOINT. */
  readonly instructions: readonly string[];
}

/** What our scripts, the agent and PostgreSQL call. */
const tools = 'sh bash cat chmod chown cp df env id install locale ls mkdir mount rm setpriv sleep timeout uname'.split(
  ' ',
);
const accounts = { root: 0, service: 100, postgres: 999, nobody: 65534 };
export const systemPath = '/usr/local/bin:/usr/bin:/bin';

export async function importHostImage(sandbox: Sandbox, tag: string, image: HostImage): Promise<void> {
  const { programs = [], folders = [], librariesFor = [], libraryPath = '', scripts = {}, writable = [] } = image;
  const root = await mkdtemp(join(sandbox.folder, 'image-'));
  const placeOf = async (path: string): Promise<string> => {
    await mkdir(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  for (const name of ['bin', 'lib', 'lib64']) {
    await mkdir(join(root, 'usr', name), { recursive: true });
    await symlink(`usr/${name}`, join(root, name));
  }
  const toolFiles = tools.map((name) => `/usr/bin/${name}`);
  for (const file of toolFiles) await copyFile(file, await placeOf(file));
  for (const file of programs) await copyFile(file, await placeOf(`/usr/local/bin/${basename(file)}`));
  for (const file of await librariesNeeded([...toolFiles, ...programs, ...librariesFor], libraryPath)) {
    if (folders.some((folder) => file.startsWith(`${folder}/`))) continue;
    await copyFile(file, await placeOf(file.includes('/ld-linux') ? file : `/usr/lib/${basename(file)}`));
  }
  for (const [name, script] of Object.entries(scripts))
    await writeFile(await placeOf(`/usr/local/bin/${name}`), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const users = Object.entries(accounts);
  const home = (name: string): string => (name === 'postgres' ? '/var/lib/postgresql' : `/${name}`);
  const passwd = users.map(([name, id]) => `${name}:x:${id}:${id}::${home(name)}:/bin/sh\n`);
  await writeFile(await placeOf('/etc/passwd'), passwd.join(''));
  await writeFile(await placeOf('/etc/group'), users.map(([name, id]) => `${name}:x:${id}:\n`).join(''));
  for (const folder of [...folders.map((path) => dirname(path)), '/tmp', ...writable])
    await mkdir(join(root, folder), { recursive: true });
  await chmod(root, 0o755);
  await mkdir(join(root, 'root'), { recursive: true });
  await chmod(join(root, 'root'), 0o700);
  for (const folder of ['/tmp', ...writable]) await chmod(join(root, folder), 0o1777);

  const tar = 'tar --create --owner=0 --group=0 --exclude="*.a" --exclude="llvmjit*" -C / $FOLDERS -C "$0" .';
  const changes = [`ENV PATH=${systemPath}`, ...image.instructions].flatMap((change) => ['--change', change]);
  await run('bash', ['-o', 'pipefail', '-c', `IFS=:; ${tar} | docker import "$@"`, root, ...changes, '-', tag], {
    env: { FOLDERS: folders.map((folder) => `.${folder}`).join(':') },
    timeoutMs: dockerMs,
  });
  await rm(root, { recursive: true });
}

async function librariesNeeded(programs: readonly string[], libraryPath: string): Promise<ReadonlySet<string>> {
  const listed = await run('ldd', programs, { env: { LD_LIBRARY_PATH: libraryPath } }).catch((error: unknown) => {
    // ldd fails if one of the programs is a script, or is linked statically.
    if (error instanceof CommandFailed && error.output.includes('libc.so')) return error.output;
    throw error;
  });
  return new Set(listed.match(/\/\S+(?= \(0x)/g));
}
