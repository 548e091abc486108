import { existsSync } from 'node:fs';
import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { fetchPostgresFromConda } from '../sandbox/fetch-conda.ts';
import { findPostgres } from '../sandbox/locate.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { run } from '../sandbox/run.ts';
import { isStrict } from './extent.ts';
import { editFile } from './member-file.ts';

/** The version to which clusters are upgraded. */
export const targetMajor = 18;

/** Those of the majors that can be upgraded here; the others are told. `PG_BIN_DIR_17` names a complete installation. */
export async function upgradableMajors(majors: readonly number[]): Promise<readonly number[]> {
  const complete: number[] = [];
  for (const major of majors) {
    const { binDir } = await findPostgres(major);
    const missing = ['pg_upgrade', 'pg_basebackup'].filter((name) => !existsSync(join(binDir, name)));
    if (missing.length === 0) complete.push(major);
    else if (isStrict) throw new Error(`${binDir} has no ${missing.join(', no ')}: set PG_BIN_DIR_${major}`);
    else console.info(`not tested: PostgreSQL ${major} in ${binDir} has no ${missing.join(', no ')}`);
  }
  return complete;
}

/** Where its programs are. Throws when there are not all. */
export async function targetPrograms(): Promise<string> {
  if ((await upgradableMajors([targetMajor])).length === 0)
    throw new Error(`set PG_BIN_DIR_${targetMajor} to a complete installation`);
  const { binDir, source } = await findPostgres(targetMajor);
  if (source.startsWith('conda-forge')) await useCondaForOldMajor();
  return binDir;
}

/**
 * pg_upgrade needs a target that is as recent as the old server: 15.20 gives every column an option that 18.6 does not know.
 * Debian's 15 can be ahead of conda-forge's 18, so this test file takes both from conda-forge.
 */
async function useCondaForOldMajor(): Promise<void> {
  process.env['PG_BIN_DIR_15'] ??= await fetchPostgresFromConda(15, console.info);
}

/** The programs of `binDir`, with a pg_upgrade that does its work and then does not exit before `release` is called. */
export async function heldPrograms(
  { server }: SandboxMember,
  binDir: string,
): Promise<{ readonly binDir: string; readonly release: () => Promise<void> }> {
  const folder = join(server.home, 'held-programs');
  await mkdir(folder);
  for (const name of await readdir(binDir))
    await symlink(join(binDir, name), join(folder, name === 'pg_upgrade' ? 'pg_upgrade.real' : name));
  const script = [
    '#!/bin/sh',
    '"$0.real" "$@" || exit',
    'case " $* " in *" --check "*) exit ;; esac',
    'until [ -e "$0.released" ] || [ ! -e "$0" ]; do sleep 0.05; done',
  ];
  await writeFile(join(folder, 'pg_upgrade'), `${script.join('\n')}\n`, { mode: 0o755 });
  return { binDir: folder, release: () => writeFile(join(folder, 'pg_upgrade.released'), '') };
}

/** Where a member's data of the new version goes. */
export function newDataOf({ server }: SandboxMember): string {
  return join(server.home, `data-${targetMajor}`);
}

/** How its data is copied: blocks are shared where the disk of the tests can do that (`TMPDIR` on XFS or Btrfs). */
export async function copyOptions({ server }: SandboxMember): Promise<readonly string[]> {
  const file = join(server.dataDir, 'PG_VERSION');
  const copy = join(server.home, 'shared');
  return run('cp', ['--reflink=always', file, copy]).then(
    () => ['--clone'],
    () => [],
  );
}

/** As the command asks for it. */
export async function nameNewServer(member: SandboxMember, binDir: string): Promise<void> {
  await editFile(member, ({ postgresql }) => {
    postgresql['data_dir'] = newDataOf(member);
    postgresql['bin_dir'] = binDir;
  });
}

/** As it was before. */
export async function nameOldServer(member: SandboxMember): Promise<void> {
  await editFile(member, ({ postgresql }) => {
    postgresql['data_dir'] = member.server.dataDir;
    postgresql['bin_dir'] = member.server.binDir;
  });
}
