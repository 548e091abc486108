import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { programFile } from '../../../postgres/control/program.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { linksIn } from '../../../postgres/files/links.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { type Volume, volumesOf } from '../../../slots/postgres/volumes.ts';
import { identifiersOnDisk, keptLayout } from '../data/kept-layout.ts';
import { foreignEvidence } from './volume-evidence.ts';

/** The volumes of the data, or of the data that is being replaced. An interrupted copy may have filled them without creating the links. */
export async function linkedVolumes(work: ManagedContext): Promise<readonly Volume[]> {
  const { root } = work.place.directory;
  return volumesOf(root, [...(await linksIn(root)), ...((await keptLayout(work))?.links ?? [])], () => dataMajor(work));
}

/** Throws if a link or a mount point of the data leads to the files of another server. */
export async function expectOwnVolumes(work: ManagedContext): Promise<void> {
  const volumes = await linkedVolumes(work);
  if (volumes.length === 0) return;
  const identifiers = [...(await identifiersOnDisk(work)), ...((await keptLayout(work))?.identifiers ?? [])];
  for (const volume of volumes) {
    const why = await foreignEvidence(work, volume, identifiers);
    if (why === null) continue;
    throw new Error(
      `${volume.path} belongs to another server: ${why}; correct the link or mount that leads there, ` +
        'or empty the folder if nobody needs its files',
    );
  }
}

/** The major version of the data, or of the data that is being replaced or copied. */
export async function dataMajor(work: ManagedContext): Promise<number> {
  return (await majorOnDisk(work.place.directory)) ?? (await keptLayout(work))?.major ?? installedMajor(work);
}

export async function installedMajor(work: ManagedContext): Promise<number> {
  const version = await serverShell(work, '"$1" --version', [programFile(work.settings, 'postgres')]);
  return Number(/\) (\d+)/.exec(version)?.[1]);
}
