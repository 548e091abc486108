import { lchown, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ManagedContext } from './managed-context.ts';
import { mayReach } from './server-program.ts';

/** A socket's path must not be longer than 107 bytes. */
const longestFolder = 80;

/** A folder of the server's user that nobody else may enter, with a path that is short enough for a socket. */
export async function privateFolder({ user }: Pick<ManagedContext, 'user'>): Promise<string> {
  // With libpam-tmpdir, only root may enter root's temporary folder.
  const isOpen = user === null || mayReach(user, tmpdir());
  const parent = isOpen && tmpdir().length <= longestFolder ? tmpdir() : '/tmp';
  const folder = await mkdtemp(join(parent, 'slotkeeper-'));
  if (user !== null) await lchown(folder, user.uid, user.gid);
  return folder;
}
