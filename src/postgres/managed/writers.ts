import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../domain/lsn.ts';
import { ownershipOf } from '../files/data-directory.ts';
import { replaceFile } from '../files/durable-file.ts';
import { passPositions } from '../wal/pass-positions.ts';
import { reloadServer } from './configure.ts';
import type { ManagedContext } from './managed-context.ts';
import { connectLocally } from './own-server.ts';
import { ownFiles } from './place.ts';
import { textOf } from './server-conf.ts';

/**
 * While this file exists, transactions are read-only unless the client says otherwise. Nothing changes for clients of
 * the standby, and clients that look for a primary do not find it yet. The first line tells a look that slotkeeper did
 * this.
 */
const closed = `slotkeeper.closed = on
default_transaction_read_only = on
# Written by slotkeeper, which promotes this server and takes this file away again.
`;

function pathOf({ place }: ManagedContext): string {
  return join(place.configDir, ownFiles.closed);
}

/** Before a promotion, or an upgrade. */
export async function closeForWrites(work: ManagedContext, signal: AbortSignal): Promise<void> {
  await reloadServer(work, signal, async () => {
    await replaceFile(pathOf(work), closed, await ownershipOf(work.place.directory));
  });
}

export async function isClosedForWrites(work: ManagedContext): Promise<boolean> {
  return (await textOf(pathOf(work))) !== null;
}

/** Lets clients write once the WAL has passed the position; resolves to the end of WAL before that. */
export async function openForWrites(work: ManagedContext, beyond: Lsn | null, signal: AbortSignal): Promise<Lsn> {
  const connection = await connectLocally(work, signal, { statementTimeoutMs: 0 });
  try {
    const before = await passPositions(connection, beyond, signal);
    // Also when the file is gone: an earlier agent may have been killed before the reload.
    await reloadServer(work, signal, () => rm(pathOf(work), { force: true }));
    return before;
  } finally {
    await connection.close();
  }
}
