import { existsSync } from 'node:fs';
import { open, readdir, readlink, realpath } from 'node:fs/promises';
import { endianness } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import { shorten } from '../../../base/printable.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { bounded } from '../../../process/bounded.ts';
import { processesNamed, workingDirectoryOf } from '../../../process/process-table.ts';
import { isSameFile } from '../../../process/same-file.ts';
import { isTablespaceVolume, ownerOf, ownerPath, type Volume } from '../../../slots/postgres/volumes.ts';

/**
 * What shows that a volume belongs to another server; null = nothing does. `identifiers`: the system identifiers that
 * this member's files may have; empty = not known.
 */
export async function foreignEvidence(
  work: ManagedContext,
  volume: Volume,
  identifiers: readonly string[],
): Promise<string | null> {
  const { root } = work.place.directory;
  const user = await otherUser(root, volume);
  if (user !== null) return `the PostgreSQL server in ${shorten(user)} is using it`;
  const parent = dirname((await realpath(volume.path).catch(nullWhenMissing)) ?? volume.path);
  if (existsSync(join(parent, 'PG_VERSION')) && !(await isSame(parent, root)))
    return `it is part of the data directory ${parent}`;
  const isOther = (identifier: string): boolean => identifiers.length > 0 && !identifiers.includes(identifier);
  const owner = await ownerOf(volume);
  if (owner !== null && (owner.member !== work.settings.member || isOther(owner.systemIdentifier)))
    return `${ownerPath(volume)} names the member ${shorten(owner.member)} of the cluster ${owner.systemIdentifier}`;
  const found = volume.name === 'pg_wal' ? await identifiersInWal(volume.path) : [];
  return found.length > 0 && found.every(isOther) ? `it has WAL of the cluster ${found.join(', ')}` : null;
}

/** Why a volume that no data directory links to is not known to be this member's; null = it is. */
export async function lackingEvidence(
  work: ManagedContext,
  volume: Volume,
  identifier: string | undefined,
): Promise<string | null> {
  if (identifier === undefined) return 'the cluster has no system identifier to compare it with';
  const foreign = await foreignEvidence(work, volume, [identifier]);
  if (foreign !== null) return foreign;
  if (isTablespaceVolume(volume)) return (await ownerOf(volume)) === null ? 'no owner is recorded for it' : null;
  // An archive has the same files.
  if (!existsSync(join(volume.path, 'archive_status'))) return 'it has no archive_status, so it may be an archive';
  const other = (await identifiersInWal(volume.path)).find((found) => found !== identifier);
  return other === undefined ? null : `it has WAL of the cluster ${other}`;
}

/** The offset of `xlp_sysid` in the first page of a segment. It is zero in one that was never written. */
const identifierAt = 24;

async function identifiersInWal(folder: string): Promise<readonly string[]> {
  const found = new Set<bigint>();
  for (const name of await namesIn(folder)) {
    if (!/^[0-9A-F]{24}(\.partial)?$/.test(name)) continue;
    // A running server recycles its files.
    const file = await open(join(folder, name)).catch(nullWhenMissing);
    if (file === null) continue;
    const { buffer } = await file.read(Buffer.alloc(8), 0, 8, identifierAt).finally(() => file.close());
    found.add(endianness() === 'LE' ? buffer.readBigUInt64LE() : buffer.readBigUInt64BE());
  }
  return [...found].filter((identifier) => identifier !== 0n).map(String);
}

const otherDiskMs = 5_000;

/** The data directory of another running server that uses the volume; null = no visible one does. */
async function otherUser(root: string, volume: Volume): Promise<string | null> {
  for (const { pid } of processesNamed(/^(postgres|postmaster)$/)) {
    const directory = workingDirectoryOf(pid);
    if (directory === null) continue;
    const isUsed = await bounded(otherDiskMs, isUsedBy(pid, root, volume));
    if (isUsed.kind !== 'done') throw new Error(`could not determine whether process ${pid} uses ${volume.path}`);
    if (isUsed.value) return directory;
  }
  return null;
}

/** By inodes, and through /proc, because the process may see the volume under another path. */
async function isUsedBy(pid: number, root: string, volume: Volume): Promise<boolean> {
  const directory = `/proc/${pid}/cwd`;
  if (await isSame(directory, root)) return false;
  const spaces = async (): Promise<readonly string[]> =>
    (await readdir(join(directory, 'pg_tblspc')).catch(() => [])).map((oid) => join('pg_tblspc', oid));
  for (const entry of isTablespaceVolume(volume) ? await spaces() : [volume.name]) {
    const text = await readlink(join(directory, entry)).catch(() => '');
    const folder = isAbsolute(text) ? `/proc/${pid}/root${text}` : join(directory, entry);
    if (await isSame(isTablespaceVolume(volume) ? `${folder}/${volume.name}` : folder, volume.path)) return true;
  }
  return false;
}

function isSame(first: string, second: string): Promise<boolean> {
  return isSameFile(first, second).catch(() => false);
}
