import { lstat, readdir, readFile, realpath, rm, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { debianClusterIn } from '../../../postgres/control/debian-cluster.ts';
import { replaceFile } from '../../../postgres/files/durable-file.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { lastStartOn } from '../../../postgres/files/last-start.ts';
import { type Place, withSideFiles } from '../../../postgres/files/place.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { privateOwnership, type ServerUser } from '../../../postgres/files/server-user.ts';

/** The paths of a server's configuration and log, which a package may keep outside of the data directory. */
export type Layout = Pick<Place, 'configDir' | 'otherConf' | 'log'>;

const mainName = 'postgresql.conf';

/** Where Debian and Ubuntu keep the configuration of every server that pg_createcluster made. */
const debianRoot = '/etc/postgresql';
const debianLogs = '/var/log/postgresql';

/** Where the server's configuration and slotkeeper's own files are on this host. */
export async function layoutOf(usual: Place, given: string | null, user: ServerUser): Promise<Place> {
  const place = await withSideFiles(usual, user);
  return { ...place, ...(await configurationOf(place, given, user)) };
}

/**
 * Finds the configuration of the server on `place`, unless the agent's file says where it is (`given`). The server
 * keeps the options of its last start in the data directory (`postmaster.opts`). That file disappears with the data,
 * for example in a reinit, so the folder is also noted beside the data. Where nothing is known, Debian's folders are
 * searched.
 */
async function configurationOf(place: Place, given: string | null, user: ServerUser): Promise<Layout> {
  const { root } = place.directory;
  const outside = async (configDir: string, otherConf: string | null): Promise<Layout> => ({
    configDir,
    otherConf,
    log: (await debianLog(configDir, user)) ?? join(root, storedFiles.log.name),
  });
  if (given !== null) return outside(resolve(given), null);
  const last = await lastConfiguration(root);
  if (last !== null) {
    const isInside = dirname(last) === root;
    // Then slotkeeper's files are written to the data directory, and include that configuration. Root must not write to
    // a folder that the server's user has named.
    if (!isInside && !(await isOf(dirname(last), user))) return outside(root, last);
    if (isInside) await rm(place.configNote, { force: true });
    else await note(place, dirname(last), user);
    return outside(dirname(last), basename(last) === mainName ? null : last);
  }
  // A copy of the data may contain its configuration.
  const isWhole = (await majorOnDisk(place.directory)) === null || (await isFile(join(root, mainName)));
  // A new copy of another member may bring initdb's files along, which must not displace this member's configuration.
  const isStandby = (await isFile(join(root, 'standby.signal'))) || (await isFile(join(root, 'recovery.conf')));
  const own = isStandby ? await notedIn(place) : null;
  const found = isWhole ? own : ((await notedIn(place)) ?? (await debianConfigOf(root)));
  if (found !== null && !(await isOf(found, user))) return outside(root, join(found, mainName));
  return outside(found ?? root, null);
}

/** The same for a server that slotkeeper does not manage. Nothing is written. */
export async function hostLayoutOf({ directory: { root } }: Place, user: ServerUser): Promise<Layout> {
  const file = (await lastConfiguration(root)) ?? join((await debianConfigOf(root)) ?? root, mainName);
  const configDir = dirname(file);
  return {
    configDir,
    otherConf: basename(file) === mainName ? null : file,
    log: (await debianLog(configDir, user)) ?? join(root, storedFiles.log.name),
  };
}

async function lastArguments(root: string): Promise<readonly string[]> {
  return (await lastStartOn(root).catch(() => null))?.args ?? [];
}

/** The command line with which the data last served clients; null = none is known, or its configuration is gone. */
export async function lastStartOptions(root: string): Promise<readonly string[] | null> {
  const words = await lastArguments(root);
  // A server that was started through PGDATA alone has no arguments.
  const wasStarted = await isFile(join(root, 'postmaster.opts'));
  const file = (await lastConfiguration(root)) ?? (wasStarted ? join(root, mainName) : null);
  // The private servers of slotkeeper and of pg_upgrade listen on no address, and may trust every local user.
  if (file === null || words.includes('listen_addresses=') || !(await isFile(file))) return null;
  // The working directory of that start is unknown, and the data may have been moved since.
  const isUsable = async (path: string): Promise<boolean> => isAbsolute(path) && (await exists(path));
  const options = await Promise.all(
    words.map(async (word, index) => (words[index - 1] === '-D' && !(await isUsable(word)) ? root : word)),
  );
  return [...options, '-c', `config_file=${file}`];
}

/** The configuration file of the last start; null = the data has not been started here. */
async function lastConfiguration(root: string): Promise<string | null> {
  const words = await lastArguments(root);
  if (words.length === 0) return null;
  const file = words
    .map((word) => /^(?:--)?config[_-]file=(.+)$/.exec(word)?.[1])
    .findLast((path) => path !== undefined);
  const directory = words[words.lastIndexOf('-D') + 1];
  const folder = words.includes('-D') && directory !== undefined ? directory : root;
  if (file !== undefined) return isAbsolute(file) ? file : resolve(root, file);
  // If `-D` names a folder of configuration, the file there contains the path of the data.
  const isData = (await realpath(folder).catch(() => root)) === (await realpath(root).catch(() => root));
  return join(isData ? root : folder, mainName);
}

async function note(place: Place, configDir: string, user: ServerUser): Promise<void> {
  if ((await notedIn(place)) === configDir) return;
  await replaceFile(place.configNote, `${configDir}\n`, privateOwnership(user));
}

async function notedIn({ configNote }: Place): Promise<string | null> {
  const text = (await readFile(configNote, 'utf8').catch(() => '')).trim();
  return isAbsolute(text) && (await isFile(join(text, mainName))) ? text : null;
}

/**
 * Debian's folder of configuration for data that has a `postgresql.conf` of its own, as a backup from another system brings it
 * along. `pg_ctlcluster` starts the server with the one, `pg_ctl` with the other. Null = there is only one, or the last
 * start was with Debian's.
 */
export async function rivalConfigOf(root: string, top = debianRoot): Promise<string | null> {
  const own = await realpath(join(root, mainName)).catch(() => null);
  const folder = own === null ? null : await debianConfigOf(root, top);
  if (folder === null) return null;
  const theirs = join(folder, mainName);
  return own === (await realpath(theirs).catch(() => null)) || (await lastConfiguration(root)) === theirs
    ? null
    : folder;
}

async function debianConfigOf(root: string, top = debianRoot): Promise<string | null> {
  const real = (path: string): Promise<string> => realpath(path).catch(() => resolve(path));
  const data = await real(root);
  for (const major of await readdir(top).catch(() => [])) {
    for (const cluster of await readdir(join(top, major)).catch(() => [])) {
      const folder = join(top, major, cluster);
      const texts = [mainName, storedFiles.baseConf.name].map((name) =>
        readFile(join(folder, name), 'utf8').catch(() => ''),
      );
      const said = /^\s*data_directory\s*=?\s*'([^']+)'/m.exec((await Promise.all(texts)).join('\n'))?.[1];
      if (said !== undefined && (await real(said)) === data) return folder;
    }
  }
  return null;
}

/** The log file of pg_ctlcluster, where people look first on Debian; null = there is none. */
async function debianLog(configDir: string, user: ServerUser): Promise<string | null> {
  const debian = debianClusterIn(configDir);
  if (debian === null) return null;
  const path = join(debianLogs, `postgresql-${debian.major}-${debian.cluster}.log`);
  const file = await lstat(path).catch(() => null);
  return file?.isFile() === true && file.uid === (user?.uid ?? process.geteuid?.()) ? path : null;
}

async function isOf(path: string, user: ServerUser): Promise<boolean> {
  return user === null || (await lstat(path).catch(() => null))?.uid === user.uid;
}

async function isFile(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null))?.isFile() === true;
}
