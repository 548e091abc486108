import type { ServerLook } from '../../../domain/server.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { dataIdOf } from '../../../postgres/files/data-id.ts';
import { walReach } from '../../../postgres/wal/written-end.ts';

type DataFacts = Pick<ServerLook, 'dataId' | 'ownWalEnd'>;

/** Returns a function that reads which data a server runs on. The files are examined once for each run of the server. */
export function watchData(directory: DataDirectory): (look: ServerLook) => Promise<DataFacts> {
  let known: { readonly startedAtWallMs: number; readonly id: Pick<DataFacts, 'dataId'> } | null = null;
  return async ({ startedAtWallMs, replaysOwnWal, settings, timeline }) => {
    if (known?.startedAtWallMs !== startedAtWallMs) known = { startedAtWallMs, id: await dataIdOf(directory.root) };
    const { id } = known;
    const isDelayed = replaysOwnWal === true && settings.delaysReplay === true;
    const ownWalEnd = isDelayed ? await walReach(directory.wal, timeline) : null;
    return ownWalEnd === null ? id : { ...id, ownWalEnd };
  };
}
