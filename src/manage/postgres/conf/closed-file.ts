import { join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ownershipOf } from '../../../postgres/files/data-directory.ts';
import { replaceFile } from '../../../postgres/files/durable-file.ts';

/** The first line tells a look that slotkeeper has closed the server. */
const closed = `slotkeeper.closed = on
default_transaction_read_only = on
# Written by slotkeeper during a promotion or an upgrade, and emptied afterwards.
`;

/**
 * Makes transactions read-only by default, or ends that, from the next reload on. The file is emptied, not removed,
 * because PostgreSQL logs a missing include file at every reload.
 */
export async function writeClosedFile({ place }: ManagedContext, state: 'closed' | 'open'): Promise<void> {
  const text = state === 'closed' ? closed : '';
  await replaceFile(join(place.configDir, storedFiles.closed.name), text, await ownershipOf(place.directory));
}
