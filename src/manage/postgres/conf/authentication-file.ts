import { lstat, readFile, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { makeDirectory, nullWhenMissing, type Ownership, replaceFile } from '../../../postgres/files/durable-file.ts';

/** The data directories of both clusters, and the owner of the new one. */
export interface Clusters {
  readonly old: string;
  readonly made: string;
  readonly owner: Ownership;
}

/**
 * Copies `pg_hba.conf` or `pg_ident.conf` with every file that it names, directly or through another one. PostgreSQL
 * looks for relative names beside the file that has them, so they go beside its copy. Absolute paths stay as they are,
 * except those in the old data directory, which people delete one day. Named files that are missing are left out.
 */
export async function copyAuthenticationFile(from: string, to: string, clusters: Clusters): Promise<void> {
  const contents = await readFile(from);
  const text = contents.toString('utf8');
  let changed = text;
  for (const { name, isFolder } of namedIn(text)) {
    const isInOld = name.startsWith(`${clusters.old}/`);
    if (isAbsolute(name) && !isInOld) continue;
    const copy = isInOld ? join(clusters.made, relative(clusters.old, name)) : resolve(dirname(to), name);
    if (!copy.startsWith(`${clusters.made}/`)) continue;
    if (isInOld) for (const before of ['@', '"', ' ', '\t']) changed = changed.replaceAll(before + name, before + copy);
    const source = resolve(dirname(from), name);
    if (isFolder) await copyFolder(source, copy, clusters);
    else await copyNamed(source, copy, clusters);
  }
  const { mode, gid } = await stat(from);
  const owner = { ...clusters.owner, gid, fileMode: mode & 0o777 };
  await replaceFile(to, changed === text ? contents : changed, owner);
}

/** As `include_dir` reads it. */
async function copyFolder(source: string, copy: string, clusters: Clusters): Promise<void> {
  if ((await stat(source).catch(nullWhenMissing)) === null) return;
  await makeFolders(copy, clusters.owner);
  const names = (await namesIn(source)).filter((name) => name.endsWith('.conf') && !name.startsWith('.'));
  for (const name of names) await copyNamed(join(source, name), join(copy, name), clusters);
}

/** Files of the new cluster stay. So do those that are copied already, also where two of them name each other. */
async function copyNamed(source: string, copy: string, clusters: Clusters): Promise<void> {
  if ((await lstat(copy).catch(nullWhenMissing)) !== null || (await stat(source).catch(nullWhenMissing)) === null)
    return;
  await makeFolders(dirname(copy), clusters.owner);
  await replaceFile(copy, '', clusters.owner);
  await copyAuthenticationFile(source, copy, clusters);
}

async function makeFolders(path: string, owner: Ownership): Promise<void> {
  if ((await stat(path).catch(nullWhenMissing)) !== null) return;
  await makeFolders(dirname(path), owner);
  await makeDirectory(path, owner);
}

interface Named {
  readonly name: string;
  readonly isFolder: boolean;
}

/** What a file for authentication names: `@file` anywhere in a line, and since 16 lines such as `include file`. */
export function namedIn(text: string): readonly Named[] {
  // A line that ends with a backslash goes on in the next one.
  const lines = text.replaceAll(/\\\r?\n/g, '').split('\n');
  return lines.flatMap((line) => {
    const words = wordsIn(line);
    const [first = '', second = ''] = words;
    if (words.length === 2 && /^include(_if_exists|_dir)?$/.test(first))
      return [{ name: unquoted(second), isFolder: first === 'include_dir' }];
    return words.filter((word) => /^@./.test(word)).map((word) => ({ name: unquoted(word.slice(1)), isFolder: false }));
  });
}

/** The words of a line, without its comment. Spaces, commas and # may be within quotes. */
function wordsIn(line: string): readonly string[] {
  const words = line.match(/(?:"[^"]*"|[^\s,"#])+|#.*/g) ?? [];
  return words.filter((word) => !word.startsWith('#'));
}

function unquoted(word: string): string {
  return word.replaceAll('"', '');
}
