import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { runProgram } from '../../postgres/control/program.ts';
import { systemIdentifierIn } from '../../postgres/files/control-data.ts';
import { type DataDirectory, namesIn } from '../../postgres/files/data-directory.ts';
import { fixedEntries, isDataFolder } from '../../postgres/files/data-entries.ts';
import { nullWhenMissing } from '../../postgres/files/durable-file.ts';
import { isTablespace, leadsToData, type Link, linksIn } from '../../postgres/files/links.ts';
import { majorOnDisk } from '../../postgres/files/recovery-signal.ts';
import { serverUserOf } from '../../postgres/files/server-user.ts';

/** A part of the data that is behind a link or a mount point, and so can outlive the data directory. */
export interface Volume {
  /** `pg_wal` or another directory of the data; for a tablespace, its subdirectory for one major version. */
  readonly name: string;
  /** Where the link leads, or the mount point. */
  readonly folder: string;
  /** The directory with the files: `folder`, or that subdirectory. */
  readonly path: string;
}

/** Whose files a volume holds. Those of a tablespace do not show this themselves. */
export interface VolumeOwner {
  readonly member: string;
  readonly systemIdentifier: string;
}

export function wholeVolume(name: string, folder: string): Volume {
  return { name, folder, path: folder };
}

/** Servers of other versions may have their own subdirectories in a tablespace. */
export async function tablespaceVolumes(folder: string, major: number): Promise<readonly Volume[]> {
  const names = (await namesIn(folder)).filter((name) => name.startsWith(`PG_${major}_`));
  return names.map((name) => ({ name, folder, path: join(folder, name) }));
}

/** The volumes behind these links, and those that are mounted in the data directory. */
export async function volumesOf(
  root: string,
  links: readonly Link[],
  major: () => Promise<number>,
): Promise<readonly Volume[]> {
  const volumes = [...(await fixedEntries(root))]
    .filter(isDataFolder)
    .map((name) => wholeVolume(name, join(root, name)));
  for (const link of links.filter(leadsToData)) {
    if (isTablespace(link)) volumes.push(...(await tablespaceVolumes(link.target, await major())));
    else volumes.push(wholeVolume(link.name, link.target));
  }
  return volumes;
}

export function isTablespaceVolume({ folder, path }: Volume): boolean {
  return path !== folder;
}

/** Not inside a tablespace's subdirectory, where `DROP TABLESPACE` would fail on it. */
export function ownerPath({ name, folder }: Volume): string {
  return join(folder, storedFiles.volumeOwner.name + name);
}

/** Null = none is recorded, or the record is about another directory: it was copied here, or has outlived its own. */
export async function ownerOf(volume: Volume): Promise<VolumeOwner | null> {
  const text = (await readFile(ownerPath(volume), 'utf8').catch(nullWhenMissing)) ?? '';
  const [, stamp, systemIdentifier = '', member = ''] = /^(\S+) (\d+) (.+)\n$/.exec(text) ?? [];
  return stamp === (await stampOf(volume)) ? { member, systemIdentifier } : null;
}

/** A new directory may get the inode of a deleted one. The device number can change with a reboot. */
async function stampOf({ path }: Volume): Promise<string | null> {
  const found = await stat(path, { bigint: true }).catch(nullWhenMissing);
  if (found === null) return null;
  return `${found.ino}:${found.birthtimeMs / 1_000n}`;
}

/** Records the member as the owner of the WAL volume and the tablespaces of its data. */
export async function recordOwner(directory: DataDirectory, member: string, clock: Clock): Promise<void> {
  const { root } = directory;
  const major = await majorOnDisk(directory);
  if (major === null) return;
  for (const volume of await volumesOf(root, await linksIn(root), () => Promise.resolve(major))) {
    if (volume.name !== 'pg_wal' && !isTablespaceVolume(volume)) continue;
    const [owner, systemIdentifier] = [await ownerOf(volume), await systemIdentifierIn(directory)];
    if (owner?.member === member && owner.systemIdentifier === systemIdentifier) continue;
    const line = `${(await stampOf(volume)) ?? ''} ${systemIdentifier} ${member}`;
    const args = ['-ec', `umask 027; printf '%s\\n' "$2" > "$1"; sync "$1"`, 'sh', ownerPath(volume), line];
    // As the server's user, who controls the links.
    const program = { file: '/bin/sh', args, user: await serverUserOf(root, null) };
    await runProgram(program, clock, new AbortController().signal);
  }
}

const checkEveryMs = 10_000;

/** Returns a function to call while the server runs, because a tablespace can be created at any time. It never waits. */
export function keepOwnerRecorded(directory: DataDirectory, member: string, clock: Clock): () => void {
  let dueAtMs = -Infinity;
  return () => {
    if (clock.monotonicMs() < dueAtMs) return;
    dueAtMs = Infinity;
    void recordOwner(directory, member, clock)
      // Without the record, `reinit` leaves old files to the operator. The next check tries again.
      .catch(() => undefined)
      .finally(() => (dueAtMs = clock.monotonicMs() + checkEveryMs));
  };
}
