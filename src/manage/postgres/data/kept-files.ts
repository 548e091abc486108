import { constants } from 'node:fs';
import { lstat, open, realpath } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { ownPrefix, restoredAfterCopy, storedFiles } from '../../../domain/stored-files.ts';
import { withoutSettings } from '../../../postgres/conf/conf-text.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { namesIn, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { mountsBelow } from '../../../postgres/files/data-entries.ts';
import { nullWhenMissing, replaceFile } from '../../../postgres/files/durable-file.ts';
import { namedIn } from '../conf/authentication-file.ts';
import { authenticationFiles, authenticationSettings } from '../conf/authentication.ts';
import { configuredValues } from '../conf/configured-values.ts';
import { configOptions } from '../conf/server-conf.ts';

/** A file of this member that a rewind or a copy would replace with the source's. */
export interface KeptFile {
  /** Relative to the data directory. */
  readonly name: string;
  readonly mode: number;
  readonly base64: string;
}

const [mainName, baseName, autoName] = ['postgresql.conf', storedFiles.baseConf.name, 'postgresql.auto.conf'];
const includes: readonly string[] = ['include', 'include_if_exists', 'include_dir'];

/**
 * The files in the data directory that decide who can log in, with the files that they refer to. For a server that slotkeeper does not
 * manage, they are its whole configuration and the options of its last start.
 */
export async function authenticationFilesIn(work: ManagedContext): Promise<readonly KeptFile[]> {
  const { root } = work.place.directory;
  const kept = new Map<string, KeptFile>();
  const keep = async (path: string): Promise<void> => {
    const name = relative(root, path);
    if (name === '' || name.startsWith('..') || kept.has(name)) return;
    if ((await lstat(path).catch(nullWhenMissing))?.isDirectory() === true) {
      for (const entry of await namesIn(path)) if (entry.endsWith('.conf')) await keep(join(path, entry));
      return;
    }
    const file = await readKept(work, name);
    if (file === null) return;
    kept.set(name, file);
    await keepReferences(file);
  };
  const keepReferences = async (file: KeptFile, follows = includes): Promise<void> => {
    const folder = dirname(join(root, file.name));
    for (const { name } of follows.length === 0 ? [] : namedIn(textIn(file))) await keep(resolve(folder, name));
    for (const { value } of settingsIn(file, follows)) await keep(resolve(folder, value));
    for (const { value } of settingsIn(file, authenticationFiles)) await keep(resolve(root, value));
  };
  const own = restoredAfterCopy('config');
  for (const name of ['pg_hba.conf', 'pg_ident.conf', 'server.crt', 'server.key', ...own, autoName])
    await keep(join(root, name));
  if (work.isUnmanaged === true) {
    for (const path of await hostFiles(work)) await keep(path);
    return [...kept.values()];
  }
  const main = await readKept(work, mainName);
  if (main !== null) await keepReferences(main, []);
  const isOriginal = main !== null && ![baseName, ownPrefix].some((name) => textIn(main).includes(name));
  const base = (await readKept(work, baseName)) ?? (isOriginal ? main : null);
  if (base !== null && settingsIn(base, [...authenticationSettings, ...includes]).length > 0) {
    kept.set(baseName, { ...base, name: baseName });
    await keepReferences(base);
  }
  const suffixes = restoredAfterCopy('suffix');
  for (const name of [...kept.keys()].flatMap((one) => suffixes.map((suffix) => one + suffix))) {
    const version = await readKept(work, name);
    if (version !== null) kept.set(name, version);
  }
  return [...kept.values()];
}

/** A configuration elsewhere can name files in the data directory. One that PostgreSQL rejects names none. */
async function hostFiles(work: ManagedContext): Promise<readonly string[]> {
  const { directory, otherConf } = work.place;
  const named = await configuredValues(
    work,
    configOptions(work),
    authenticationFiles,
    new AbortController().signal,
  ).catch(() => new Map<string, string>());
  const paths = [mainName, 'postmaster.opts', ...(otherConf === null ? [] : [otherConf]), ...named.values()];
  return paths.map((path) => resolve(directory.root, path));
}

/** Deletes what the source has added to the host's configuration, such as a file in an included directory. */
export async function removeForeignFiles(work: ManagedContext, own: readonly KeptFile[]): Promise<void> {
  const foreign = (await authenticationFilesIn(work)).filter(({ name }) => !own.some((file) => file.name === name));
  const paths = foreign.map(({ name }) => join(work.place.directory.root, name));
  if (paths.length > 0) await serverShell(work, 'rm -f -- "$@"', paths);
}

/** Of a managed server's `postgresql.auto.conf`, only the authentication settings are put back. */
export async function restoreFiles(work: ManagedContext, files: readonly KeptFile[]): Promise<void> {
  const { directory } = work.place;
  const owner = await ownershipOf(directory);
  const mounts = await mountsBelow(directory.root);
  for (const file of files) {
    const present = await readKept(work, file.name);
    if (present?.base64 === file.base64 || mounts.includes(file.name)) continue;
    const path = join(directory.root, file.name);
    if (file.name.includes('/')) await serverShell(work, 'umask 077; mkdir -p -- "$1"', [dirname(path)]);
    const isMerged = file.name === autoName && work.isUnmanaged !== true;
    const contents = isMerged ? mergedAutoConf(present, file) : Buffer.from(file.base64, 'base64');
    await replaceFile(path, contents, { ...owner, fileMode: file.mode });
  }
}

function mergedAutoConf(copied: KeptFile | null, own: KeptFile): string {
  const text = copied === null ? '' : textIn(copied);
  const settings = settingsIn(own, authenticationSettings);
  const replaced = new Set(['hba_file', 'ident_file', ...settings.map(({ name }) => name)]);
  return [(withoutSettings(text, replaced) ?? text).trimEnd(), ...settings.map(({ line }) => line), ''].join('\n');
}

export function textIn({ base64 }: KeptFile): string {
  return Buffer.from(base64, 'base64').toString();
}

function settingsIn(file: KeptFile, names: readonly string[]): readonly Record<'line' | 'name' | 'value', string>[] {
  return [...textIn(file).matchAll(/^[ \t]*(\w+)[ \t=]+(?:'([^']*)'|([^\s#]+)).*$/gm)]
    .map(([line, name = '', quoted, plain]) => ({ line, name: name.toLowerCase(), value: quoted ?? plain ?? '' }))
    .filter(({ name }) => names.includes(name));
}

/** Null = it is missing, or behind a link. */
export async function readKept({ place }: ManagedContext, name: string): Promise<KeptFile | null> {
  const path = join(await realpath(place.directory.root), name);
  if ((await realpath(path).catch(nullWhenMissing)) !== path) return null;
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const found = await file.stat();
    const isOwn = found.uid === (await ownershipOf(place.directory)).uid;
    // A root agent must not hand the server's user a file from elsewhere, or a private one of another user.
    const opened = await realpath(`/proc/self/fd/${file.fd}`).catch(() => path);
    if (!found.isFile() || opened !== path || (!isOwn && (found.mode & 0o044) === 0)) return null;
    // PostgreSQL accepts a key that its group can read only if root owns it.
    return { name, mode: isOwn ? found.mode & 0o777 : 0o600, base64: (await file.readFile()).toString('base64') };
  } finally {
    await file.close();
  }
}
