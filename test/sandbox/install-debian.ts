import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import process from 'node:process';
import type { Progress } from './binaries.ts';
import { run } from './run.ts';
import { resolveCommand } from './server-user.ts';

const noClusterFile = '/etc/postgresql-common/createcluster.d/slotkeeper-tests.conf';
const apt = { env: { DEBIAN_FRONTEND: 'noninteractive', LC_ALL: 'C' }, timeoutMs: 900_000 };

/** The packages among these that are not installed. */
export async function missingPackages(names: readonly string[]): Promise<readonly string[]> {
  const listed = await run('dpkg-query', ['--show', '--showformat', '${db:Status-Status} ${Package}\n']);
  const lines = new Set(listed.split('\n'));
  return names.filter((name) => !lines.has(`installed ${name}`));
}

/** Installs packages from the system's sources. Throws without root, or if one is not offered. */
export async function installPackages(names: readonly string[], progress: Progress): Promise<void> {
  if (process.geteuid?.() !== 0 || resolveCommand('apt-get') === undefined)
    throw new Error(`installing ${names.join(', ')} needs root and apt`);
  // A fresh container has no package lists.
  if (!(await isOffered('postgresql'))) await run('apt-get', ['update'], apt);
  for (const name of names) if (!(await isOffered(name))) throw new Error(`no package ${name} is offered`);
  progress(`installing ${names.join(', ')} with apt`);
  await run('apt-get', ['update'], apt);
  // Otherwise a server package creates a cluster and starts it on port 5432.
  await mkdir(dirname(noClusterFile), { recursive: true });
  await writeFile(noClusterFile, 'create_main_cluster = false\n');
  try {
    await run('apt-get', ['install', '--yes', '--no-install-recommends', ...names], apt);
  } finally {
    await rm(noClusterFile, { force: true });
  }
}

async function isOffered(name: string): Promise<boolean> {
  return /^ +Candidate: \d/m.test(await run('apt-cache', ['policy', name], apt));
}
