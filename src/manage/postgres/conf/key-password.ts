import { storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { replaceFile, textOf } from '../../../postgres/files/durable-file.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';

/**
 * The environment in which a program that uses libpq finds a role's `sslpassword`. libpq has no variable for it, and a command
 * line is public, so this writes a private service file beside the password file.
 */
export async function keyPasswordEnvironment(
  { settings, place, user }: ManagedContext,
  role: 'replication' | 'rewind',
): Promise<Readonly<Record<string, string>>> {
  const { keyPassword } = (settings[role] ?? settings.credentials).ssl;
  if (keyPassword === undefined) return {};
  const path = place.pgpass + storedFiles.pgpass.endings[role];
  const text = `[slotkeeper]\nsslpassword=${keyPassword}\n`;
  if (text !== (await textOf(path))) await replaceFile(path, text, privateOwnership(user));
  return { PGSERVICEFILE: path, PGSERVICE: 'slotkeeper' };
}
