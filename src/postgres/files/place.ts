import { join, resolve } from 'node:path';
import { sidePrefix, storedFiles } from '../../domain/stored-files.ts';
import { type DataDirectory, dataDirectory } from './data-directory.ts';
import type { ServerUser } from './server-user.ts';
import { sidePaths } from './side-files.ts';
import type { ManagedServerSettings } from '../managed-settings.ts';

/**
 * Paths that belong to one managed server. Files that must outlive the data, or would disturb programs that need an
 * empty directory, are beside the data directory and begin with its name.
 */
export interface Place {
  readonly directory: DataDirectory;
  readonly configDir: string;
  /** The server's configuration file from before slotkeeper managed it, if that is not `postgresql.conf` in `configDir`. */
  readonly otherConf: string | null;
  /** Notes where the configuration is, in case the data is removed. */
  readonly configNote: string;
  /** The environment and limits that the server had when somebody else started it. */
  readonly environment: string;
  /** What the server writes to its standard output. */
  readonly log: string;
  /** Names the work on the data that was begun and is not finished. */
  readonly unfinished: string;
  /** The process id of the program that is, or was, at that work. */
  readonly program: string;
  readonly pgpass: string;
  /** The operator's links and authentication files, while the data is being replaced. */
  readonly keptLayout: string;
  /** A directory for WAL that waits to be archived. */
  readonly walSpool: string;
}

export function placeOf(settings: Pick<ManagedServerSettings, 'dataDir' | 'configDir' | 'pgpass'>): Place {
  const root = resolve(settings.dataDir);
  return {
    directory: dataDirectory(root),
    configDir: settings.configDir === null ? root : resolve(settings.configDir),
    otherConf: null,
    configNote: root + storedFiles.configNote.name,
    environment: root + storedFiles.environment.name,
    log: join(root, storedFiles.log.name),
    unfinished: root + storedFiles.unfinished.name,
    program: root + storedFiles.program.name,
    pgpass: settings.pgpass ?? root + storedFiles.pgpass.name,
    keptLayout: root + storedFiles.keptLayout.name,
    walSpool: root + storedFiles.walSpool.name,
  };
}

/** The same place, with the files beside the data directory where they exist or can be created. */
export async function withSideFiles(place: Place, user: ServerUser): Promise<Place> {
  const { root } = place.directory;
  const prefix = root + sidePrefix;
  const located = { ...place };
  const keys = ['configNote', 'environment', 'unfinished', 'program', 'pgpass', 'keptLayout', 'walSpool'] as const;
  const sidePath = await sidePaths(root, user);
  await Promise.all(
    keys.map(async (key) => {
      if (!place[key].startsWith(prefix)) return;
      // A configured password file may have another name of this form.
      const name = place[key].slice(root.length);
      located[key] = await sidePath(name === storedFiles[key].name ? storedFiles[key] : { name });
    }),
  );
  return located;
}
