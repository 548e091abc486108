// The configuration readers of a release, compiled from the repository's history. They need no build of the whole release.

import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { Problem } from '../../../src/domain/problem.ts';
import { run } from '../../sandbox/run.ts';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

/** A configuration as a reader gets it. */
export type Input =
  | { readonly place: 'file'; readonly text: string; readonly env: Readonly<Record<string, string>> }
  | { readonly place: 'cluster'; readonly text: string; readonly ha: 'observe' | 'manage' | 'beside' | null };

export interface Reading {
  /** Null or absent = refused. */
  readonly config?: object | null;
  readonly problems?: readonly Problem[];
}

/** These have the same signatures in every release. */
export interface Readers {
  decodeAgentConfig(text: string, env: Readonly<Record<string, string>>): Reading;
  decodeDynamicConfig(text: string, ha: 'observe' | 'manage' | 'beside' | null): Reading;
}

export function readWith(readers: Readers, input: Input): Reading {
  return input.place === 'file'
    ? readers.decodeAgentConfig(input.text, input.env)
    : readers.decodeDynamicConfig(input.text, input.ha);
}

export function isAccepted({ config, problems = [] }: Reading): boolean {
  return config != null && problems.every(({ severity }) => severity !== 'error');
}

/** Calls `use` with a temporary folder that has the files of the commit, and today's packages. */
export async function withCheckout<T>(commit: string, use: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-release-'));
  try {
    const archive = join(folder, 'source.tar');
    await run('git', ['archive', '--output', archive, commit], { cwd: root });
    await run('tar', ['-xf', archive, '-C', folder]);
    await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
    return await use(folder);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** The exports of these modules of a checkout, which are named relative to `src/`. */
export async function exportsOf<T>(folder: string, modules: readonly string[]): Promise<T> {
  const outfile = join(await mkdtemp(join(folder, 'compiled-')), 'modules.cjs');
  const contents = modules.map((name) => `export * from './src/${name}';`).join('\n');
  await build({ stdin: { contents, resolveDir: folder }, bundle: true, platform: 'node', outfile, logLevel: 'error' });
  return createRequire(import.meta.url)(outfile) as T;
}

export const readerModules: readonly string[] = ['config/agent.ts', 'config/dynamic.ts'];

export function readersOf(commit: string): Promise<Readers> {
  return withCheckout(commit, (folder) => exportsOf<Readers>(folder, readerModules));
}
