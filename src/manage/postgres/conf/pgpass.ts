import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { replaceFile, textOf } from '../../../postgres/files/durable-file.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import type { Credentials } from '../../../postgres/settings.ts';

/**
 * Writes the password file of the server and of the programs that connect for it, if it is out of date. Passwords are
 * the same for all members, so each line matches every host. Thus the file does not change when a standby follows
 * another member.
 */
export async function writePgpass({ settings, place, user }: ManagedContext): Promise<void> {
  const roles = [settings.replication, settings.rewind, settings.credentials];
  const lines = roles.flatMap((role) =>
    role === null || role.password === null ? [] : [lineFor(role.user, role.password)],
  );
  const text = [...new Set(lines)].map((line) => `${line}\n`).join('');
  if (text === '' || text === (await textOf(place.pgpass))) return;
  await replaceFile(place.pgpass, text, privateOwnership(user));
}

/** Where libpq finds the password of a role; null = it has none. */
export function passfileOf({ place }: Pick<ManagedContext, 'place'>, role: Credentials): string | null {
  return role.password === null ? role.passfile : place.pgpass;
}

function lineFor(user: string, password: string): string {
  const escaped = (text: string): string => text.replaceAll(/[\\:]/g, '\\$&');
  return `*:*:*:${escaped(user)}:${escaped(password)}`;
}
