import { missingLibraries } from '../../../postgres/conf/libraries.ts';
import { tlsObstacle } from '../../../postgres/conf/tls-check.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { lastStartOn } from '../../../postgres/files/last-start.ts';
import { isStandbyOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { ServerError } from '../../../postgres/port.ts';
import {
  fileEntries,
  type FileEntry,
  hbaObstacle,
  mayCheckFiles,
  runningSettings,
} from '../../../postgres/sql/running-settings.ts';

/** A session checks these against the catalog or an extension. An invalid value does not prevent a start. */
const checkedInSessions = /\.|^(default_(text_search_config|tablespace|table_access_method)|temp_tablespaces)$/;

/**
 * Checks a standby before a restart that no operator has requested. Such a restart must not apply pending changes, so
 * this resolves to the settings that have to be pinned to their present values. Throws if the server would not come
 * back as a standby, or if a check fails.
 *
 * A Patroni that finds the server stopped rewrites `postgresql.conf` in place, so the start may read an empty file. Beside
 * Patroni, every setting that a reload could not bring back is therefore pinned too.
 */
export async function checkUnattendedRestart(
  directory: DataDirectory,
  major: number,
  isBesidePatroni: boolean,
  ask: <Result>(statement: Statement<Result>) => Promise<Result>,
): Promise<ReadonlyMap<string, string>> {
  if (!(await isStandbyOnDisk(directory, major))) refuse('standby.signal is missing');
  const running = await ask(runningSettings());
  // Without the privilege, only the changes that the server has reloaded are known.
  const entries = (await ask(mayCheckFiles())) ? await ask(fileEntries()) : null;
  const inFiles = new Map((entries ?? []).map((entry) => [entry.name, entry]));
  const pinned = new Map<string, string>();
  const next = new Map<string, string>();
  for (const { name, value, needsRestart, isPending, isFromFile, isDefault } of running) {
    const entry = inFiles.get(name);
    const isChanged = isPending || (entry?.hasError ?? (entries !== null && isFromFile));
    const mayBeLost = isBesidePatroni && isFromFile && !isDefault;
    if (needsRestart && (isChanged || mayBeLost)) pinned.set(name, value);
    next.set(name, needsRestart ? value : (entry?.value ?? value));
  }
  const isFatal = ({ name, hasError }: FileEntry): boolean =>
    hasError && (name === null || !(pinned.has(name) || checkedInSessions.test(name)));
  const invalid = entries?.find(isFatal);
  if (invalid !== undefined)
    refuse(`line ${invalid.line} of ${invalid.file} is invalid (see the view pg_file_settings)`);
  const obstacle = (entries === null ? null : await ask(hbaObstacle())) ?? (await tlsObstacle(directory.root, next));
  if (obstacle !== null) refuse(obstacle);
  const postgres = (await lastStartOn(directory.root))?.program ?? null;
  const [missing] = await missingLibraries(postgres, next);
  if (missing !== undefined) refuse(`shared_preload_libraries names ${missing}, which is not installed`);
  return pinned;
}

function refuse(why: string): never {
  throw new ServerError(notStoppedBecause(why), 'other', null);
}

export function notStoppedBecause(obstacle: string): string {
  return `the standby was not stopped, because it would fail to start: ${obstacle}; correct that, and the agent tries again`;
}
