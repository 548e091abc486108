import { execFile } from 'node:child_process';
import { readFile, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { isMissing, type Ownership } from './durable-file.ts';

/** An account of the system. `name` and `home` are null where the system has no account of that number. */
export interface Account {
  readonly uid: number;
  readonly gid: number;
  readonly name: string | null;
  readonly home: string | null;
}

/** The account that the server and its programs run as; null = the agent's. */
export type ServerUser = Account | null;

/**
 * PostgreSQL refuses to run as root, so a root agent runs it as `wanted`, or else as the owner of the data directory or
 * of the folder that it is in, whichever is not root, or else as `postgres`. Throws when there is no such account.
 */
export async function serverUserOf(dataDir: string, wanted: string | null): Promise<ServerUser> {
  if (process.geteuid?.() !== 0) return null;
  if (wanted === null) {
    for (const folder of [dataDir, dirname(dataDir)]) {
      const owner = await ownerOf(folder);
      if (owner !== null && owner.uid !== 0) return owner;
    }
  }
  const name = wanted ?? 'postgres';
  const account = await accountNamed(name);
  if (account !== null) return account;
  throw new Error(
    `the operating system user ${name} does not exist, and PostgreSQL cannot run as root; set postgresql.user`,
  );
}

/** The account of this process. */
export async function ownAccount(): Promise<Account> {
  const { uid, gid } = privateOwnership(null);
  return (await accountNamed(String(uid))) ?? { uid, gid, name: null, home: null };
}

/** Files beside the data directory: nobody but the server reads them. */
export function privateOwnership(user: ServerUser): Ownership {
  const { uid, gid } = user ?? { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };
  return { uid, gid, fileMode: 0o600, directoryMode: 0o700 };
}

/** The owner of a file or folder; null = it does not exist. */
export async function ownerOf(path: string): Promise<Account | null> {
  try {
    const { uid, gid } = await stat(path);
    return (await accountNamed(String(uid))) ?? { uid, gid, name: null, home: null };
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** By name or by number. An account of a directory service (LDAP) is in no file, but `getent` knows it. */
async function accountNamed(key: string): Promise<Account | null> {
  const isKey = ({ name, uid }: Account): boolean => name === key || String(uid) === key;
  const local = accountsIn(await readFile('/etc/passwd', 'utf8')).find(isKey);
  if (local !== undefined) return local;
  const found = await promisify(execFile)('getent', ['passwd', key], { timeout: 3_000 }).catch(() => null);
  return accountsIn(found?.stdout ?? '').find(isKey) ?? null;
}

function accountsIn(passwd: string): readonly Account[] {
  return passwd.split('\n').flatMap((line) => {
    const [name, , uid, gid, , home] = line.split(':');
    if (name === undefined || uid === undefined || gid === undefined) return [];
    return [{ uid: Number(uid), gid: Number(gid), name, home: home === undefined || home === '' ? null : home }];
  });
}
