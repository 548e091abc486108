import { readdir, readFile } from 'node:fs/promises';
import { availableParallelism, cpus, totalmem } from 'node:os';
import { dirname, resolve } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { missingToManage } from '../../sandbox/binaries.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { run } from '../../sandbox/run.ts';
import { fetchPatroni } from '../../support/patroni/fetch.ts';
import { earlierProgram } from './busy/contenders.ts';
import type { Comparison } from './options.ts';
import type { Environment } from './results.ts';

const root = fileURLToPath(new URL('../../../', import.meta.url));

/** Fetches what the contenders need, so that no download disturbs a measurement. */
export async function prepareEnvironment({ major, command, print, ...options }: Comparison): Promise<Environment> {
  const postgres = await findPostgres(major, print);
  const missing = missingToManage(postgres.binDir);
  if (missing.length > 0) throw new Error(`${postgres.binDir} lacks ${missing.join(', ')}: set PG_BIN_DIR_${major}`);
  const runs = (pattern: RegExp): boolean => options.contenders.some((name) => pattern.test(name));
  return {
    command,
    hardware: `${availableParallelism()} cores (${cpus()[0]?.model.trim() ?? 'unknown model'}), ${Math.round(totalmem() / 2 ** 30)} GiB of memory`,
    versions: [
      ...(runs(/^(slotkeeper|observe|beside)/) ? [await versionIn(root), `Node.js ${process.versions.node}`] : []),
      ...(runs(/^earlier/) && options.earlier !== null ? [await earlierVersion(options.earlier)] : []),
      ...(runs(/^(patroni|beside)/) ? [await patroniVersion()] : []),
      `PostgreSQL ${postgres.version}`,
      `Consul ${(await findConsul(print)).version}`,
    ],
  };
}

async function earlierVersion(earlier: string): Promise<string> {
  const checkout = dirname(dirname(await earlierProgram(earlier)));
  // The build of a commit is not a repository.
  const isCommit = checkout !== resolve(earlier);
  return `earlier: ${isCommit ? `slotkeeper ${earlier}` : await versionIn(`${checkout}/`)}`;
}

async function versionIn(checkout: string): Promise<string> {
  const { version } = JSON.parse(await readFile(`${checkout}package.json`, 'utf8')) as { readonly version: string };
  // A source archive has no commit.
  const commit = await run('git', ['-C', checkout, 'rev-parse', '--short', 'HEAD']).catch(() => null);
  return `slotkeeper ${version}${commit === null ? '' : ` (${commit.trim()})`}`;
}

async function patroniVersion(): Promise<string> {
  const names = await readdir((await fetchPatroni()).modules);
  return `Patroni ${names.flatMap((name) => /^patroni-(.+)\.dist-info$/.exec(name)?.[1] ?? []).join()}`;
}
