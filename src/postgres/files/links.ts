import { readdir, readlink, realpath } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { nullWhenMissing } from './durable-file.ts';
import { isDataFolder } from './data-entries.ts';

/** A symbolic link in a data directory. */
export interface Link {
  /** Relative to the data directory. */
  readonly name: string;
  /** As stored in the link. */
  readonly text: string;
  /** The same as an absolute path. */
  readonly target: string;
}

/** The links at the top of a data directory, and those of its tablespaces. */
export async function linksIn(root: string): Promise<readonly Link[]> {
  const links: Link[] = [];
  for (const part of ['', 'pg_tblspc']) {
    const folder = await realpath(join(root, part)).catch(nullWhenMissing);
    if (folder === null) continue;
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      if (!entry.isSymbolicLink()) continue;
      const text = await readlink(join(folder, entry.name));
      links.push({ name: join(part, entry.name), text, target: resolve(folder, text) });
    }
  }
  return links;
}

export function isTablespace({ name }: Link): boolean {
  return name.startsWith('pg_tblspc/');
}

/** Whether a part of the cluster is behind the link. */
export function leadsToData(link: Link): boolean {
  return isTablespace(link) || isDataFolder(link.name);
}
