import { lstat, readdir, readFile } from 'node:fs/promises';
import { isAbsolute, join, resolve } from 'node:path';
import type { Ha } from '../../domain/config.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { makeDirectory, nullWhenMissing, replaceFile } from '../files/durable-file.ts';

/** Where Debian keeps the configuration of each cluster, as `<major>/<name>`. */
export const debianClusters = 'etc/postgresql';

/** The package's removal script and `slotkeeper-reset-failed@.service` search for this comment. */
const mark = 'manual # managed by slotkeeper, was: ';
const unmarkedMode = /^[ \t]*(auto|manual)[ \t]*(?:#(?! managed by slotkeeper).*)?$/m;
const markedMode = new RegExp(`^${mark}(auto|manual)$`, 'm');

/** The cluster whose configuration is in this folder; null = the folder is not one of Debian's. */
export function debianClusterIn(configDir: string): { readonly major: string; readonly cluster: string } | null {
  const [, major, cluster] = /^\/etc\/postgresql\/([^/]+)\/([^/]+)$/.exec(configDir) ?? [];
  return major === undefined || cluster === undefined ? null : { major, cluster };
}

/** A path that Debian's own lines in a cluster's configuration set; null = they do not, or cannot be read. */
export async function debianSetting(folder: string, name: string): Promise<string | null> {
  const texts = await Promise.all(
    ['postgresql.conf', storedFiles.baseConf.name].map((file) => readFile(join(folder, file), 'utf8').catch(() => '')),
  );
  return new RegExp(`^\\s*${name}\\s*=?\\s*'([^']+)'`, 'm').exec(texts.join('\n'))?.[1] ?? null;
}

/** Whether `start.conf` has Debian start the cluster at boot. Without that file it does. */
export async function startsAtBoot(folder: string): Promise<boolean> {
  return !/^\s*(manual|disabled)\s*(#|$)/m.test(await readFile(join(folder, 'start.conf'), 'utf8').catch(() => ''));
}

/**
 * Keeps Debian from starting a managed server at boot, when it could be a former primary. An agent that only observes
 * reverts that; beside Patroni nothing changes. Resolves to a sentence for each change. `root`: where the system's files are.
 */
export async function setDebianStart(dataDir: string, ha: Ha, root = '/'): Promise<readonly string[]> {
  if (ha === 'beside') return [];
  const changes: string[] = [];
  for (const folder of await clustersOn(dataDir, root)) {
    const file = join(folder, 'start.conf');
    const before = (await readFile(file, 'utf8').catch(nullWhenMissing)) ?? 'auto\n';
    const after = ha === 'manage' ? before.replace(unmarkedMode, `${mark}$1`) : before.replace(markedMode, '$1');
    const { uid, gid } = await lstat(folder);
    const owner = { uid, gid, fileMode: 0o644, directoryMode: 0o750 };
    if (after !== before) {
      await replaceFile(file, after, owner);
      changes.push(ha === 'manage' ? `Set ${file} to manual: only the agent starts this server` : `Restored ${file}`);
    }
    // Up to PostgreSQL 14 Debian keeps the statistics below /run, in a directory that only pg_ctlcluster would create.
    const statistics = ha === 'manage' ? await debianSetting(folder, 'stats_temp_directory') : null;
    if (statistics !== null && isAbsolute(statistics) && (await lstat(statistics).catch(nullWhenMissing)) === null)
      await makeDirectory(statistics, owner);
  }
  return changes;
}

async function clustersOn(dataDir: string, root: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const major of await pathsIn(join(root, debianClusters))) {
    for (const folder of await pathsIn(major)) {
      const named = await debianSetting(folder, 'data_directory');
      if (named !== null && resolve(named) === resolve(dataDir)) found.push(folder);
    }
  }
  return found;
}

async function pathsIn(folder: string): Promise<readonly string[]> {
  return (await readdir(folder).catch(() => [])).map((name) => join(folder, name));
}
