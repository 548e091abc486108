import { shell } from '../../../base/command.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { fixedEntries, isWalEntry } from '../../../postgres/files/data-entries.ts';
import { isTablespaceVolume, type Volume, wholeVolume } from '../../../slots/postgres/volumes.ts';
import { rescueLeftWal } from '../data/pending-wal.ts';
import { clearVolume } from './empty-directory.ts';
import { lackingEvidence } from './volume-evidence.ts';

/*
 * When the data volume is replaced, the WAL and the tablespaces of the former data stay where a copy wants to put its
 * own. An empty data directory may also be a volume that is not mounted, so only an operator's `reinit` deletes them.
 */

export interface Replacement {
  /** The cluster's; undefined = it has none yet. */
  readonly systemIdentifier: string | undefined;
  /** An operator has asked for the copy. */
  readonly isAskedFor: boolean;
}

/** The WAL volume, if one is mounted inside the data directory. */
export async function mountedWal({ place: { directory } }: ManagedContext): Promise<readonly Volume[]> {
  return (await fixedEntries(directory.root)).has('pg_wal') ? [wholeVolume('pg_wal', directory.wal)] : [];
}

/** The volumes that are not empty. Throws unless all of them are known to hold this member's former files. */
export async function leftoversIn(
  work: ManagedContext,
  volumes: readonly Volume[],
  systemIdentifier: string | undefined,
): Promise<readonly Volume[]> {
  const leftovers: Volume[] = [];
  for (const volume of volumes) {
    if (!isTablespaceVolume(volume) && !(await namesIn(volume.path)).some(isWalEntry)) continue;
    const why = await lackingEvidence(work, volume, systemIdentifier);
    if (why !== null) {
      const option = isTablespaceVolume(volume) ? 'tablespace-mapping' : 'waldir';
      throw new Error(
        `${volume.path} is in the way of the copy, and is not known to be this member's: ${why}; if nobody needs it, ` +
          `${isTablespaceVolume(volume) ? 'delete' : 'empty'} it, otherwise name another folder as ${option} in postgresql.basebackup`,
      );
    }
    leftovers.push(volume);
  }
  return leftovers;
}

/** Empties the volumes for a copy, all or none. */
export async function clearLeftovers(
  work: ManagedContext,
  volumes: readonly Volume[],
  { systemIdentifier, isAskedFor }: Replacement,
  signal: AbortSignal,
): Promise<void> {
  const leftovers = await leftoversIn(work, volumes, systemIdentifier);
  if (leftovers.length === 0) return;
  if (!isAskedFor) {
    throw new Error(
      `files of this member's former data are in ${leftovers.map(({ path }) => path).join(' and ')}; ` +
        `mount its data volume, or run ${shell`slotkeeper reinit ${work.settings.member}`.text} to delete them`,
    );
  }
  for (const { name, path } of leftovers) if (name === 'pg_wal') await rescueLeftWal(work, path, signal);
  for (const volume of leftovers) await clearVolume(work, volume);
}
