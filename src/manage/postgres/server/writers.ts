import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import type { SkipTarget } from '../../../domain/skip-target.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { SkipWarning } from '../../../domain/wal-skip.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { textOf } from '../../../postgres/files/durable-file.ts';
import { passWithReserve } from '../../../postgres/wal/wal-reserve.ts';
import { writeClosedFile } from '../conf/closed-file.ts';
import { connectOrBorrow } from '../conf/own-server.ts';
import { promoteBeyond } from '../promotion/promote-beyond.ts';
import { reloadServer, signalReload } from './configure.ts';

/** Makes transactions read-only by default. Clients can override that, so it is no barrier. */
export async function closeForWrites(work: ManagedContext, signal: AbortSignal): Promise<void> {
  await reloadServer(work, signal, () => writeClosedFile(work, 'closed'));
}

export async function isClosedForWrites({ place }: ManagedContext): Promise<boolean> {
  return ((await textOf(join(place.configDir, storedFiles.closed.name))) ?? '') !== '';
}

/**
 * Promotes behind the write barrier. The barrier ends with the agent; the read-only default then keeps ordinary clients
 * out until the next agent has completed the skip, or the lease is over.
 */
export async function promoteClosed(
  work: ManagedContext,
  target: SkipTarget,
  request: () => Promise<unknown>,
  signal: AbortSignal,
  warn?: SkipWarning,
): Promise<void> {
  await work.alone(() => writeClosedFile(work, 'closed'));
  // Before the session begins: the WAL reserve must see a wal_keep_size that was altered but not yet loaded.
  await signalReload(work);
  // Only without a barrier must the reload be awaited.
  const withoutBarrier = (): Promise<void> => closeForWrites(work, signal);
  // A suspended postmaster reloads as soon as it is resumed, before it accepts the connections that were waiting.
  const beforeOpening = async (): Promise<void> => {
    // Not through `alone`: connections are blocked until this is done, and no other work writes this file now.
    await writeClosedFile(work, 'open');
    await signalReload(work);
  };
  const connection = await connectOrBorrow(work, signal, { statementTimeoutMs: 0 });
  try {
    const { place, settings } = work;
    await promoteBeyond(
      {
        directory: place.directory,
        clock: settings.clock,
        connection,
        target,
        request,
        withoutBarrier,
        beforeOpening,
        warn,
      },
      signal,
    );
  } finally {
    await connection.close();
  }
}

/** Lets clients write once the WAL has passed the position; resolves to the end of WAL before that. */
export async function openForWrites(
  work: ManagedContext,
  beyond: Lsn | null,
  signal: AbortSignal,
  warn?: SkipWarning,
): Promise<Lsn> {
  const connection = await connectOrBorrow(work, signal, { statementTimeoutMs: 0 });
  try {
    const before = await passWithReserve(connection, beyond, work.settings.clock, signal, warn);
    // Also when the file is empty: an earlier agent may have been killed before the reload.
    await reloadServer(work, signal, () => writeClosedFile(work, 'open'));
    return before;
  } finally {
    await connection.close();
  }
}
