import { basename, join } from 'node:path';
import * as z from 'zod';
import { ownPrefix, storedFiles } from '../../../domain/stored-files.ts';
import { parseStored, stamped } from '../../../domain/stored-format.ts';
import { isOfRecovery, settingsOfSafety } from '../../../postgres/conf/conf-text.ts';
import { tlsObstacle, tlsSettings } from '../../../postgres/conf/tls-check.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ownershipOf } from '../../../postgres/files/data-directory.ts';
import { textOf } from '../../../postgres/files/durable-file.ts';
import { nullWhenNewer, replaceStored } from '../../../postgres/files/stored-file.ts';
import { fileEntries, hbaObstacle, runningSettings } from '../../../postgres/sql/running-settings.ts';
import { connectLocally, majorOf } from './own-server.ts';
import { onWorkingFiles } from './working-files.ts';

const values = z.record(z.string().regex(/^[\w.]+$/), z.string());
const schema = z.object({
  member: z.string(),
  major: z.number(),
  /** The settings with which the server last ran. */
  values,
  /** The files of which a valid version is kept. */
  files: z.array(z.string()),
  /** What the last start had to replace: the configured values, the files, and PostgreSQL's error. */
  reverted: z.object({ values, files: z.array(z.string()), error: z.string() }).nullable(),
});
export type WorkingSettings = z.infer<typeof schema>;

const noteOf = ({ place }: ManagedContext): string => join(place.directory.root, storedFiles.workingSettings.name);

/** Null = nothing usable is recorded for this member and major version. */
export async function readWorkingSettings(work: ManagedContext): Promise<WorkingSettings | null> {
  try {
    const note = schema.parse(parseStored('workingSettings', (await textOf(noteOf(work))) ?? '', noteOf(work)));
    return note.member === work.settings.member && note.major === (await majorOf(work)) ? note : null;
  } catch {
    return null;
  }
}

export async function writeWorkingSettings(work: ManagedContext, note: WorkingSettings): Promise<void> {
  const text = `${JSON.stringify(stamped('workingSettings', note))}\n`;
  if (text !== (await textOf(noteOf(work))))
    await replaceStored('workingSettings', noteOf(work), text, await ownershipOf(work.place.directory)).catch(
      nullWhenNewer,
    );
}

const identity: ReadonlySet<string> = new Set(['data_directory', 'config_file', 'listen_addresses', 'port']);

/** Role, upstream, synchronous standbys and address always follow the present plan. */
function isRevertible(name: string): boolean {
  return !identity.has(name) && !isOfRecovery(name) && !settingsOfSafety.has(name);
}

/**
 * Records what the running server uses, and resolves to the error in its `hba_file`, if any. Only a start proves all TLS
 * settings. Later they are recorded only as far as they can be checked. At a start, the caller holds `work.alone`.
 */
export async function recordWorkingSettings(
  work: ManagedContext,
  moment: 'started' | 'running',
  signal: AbortSignal,
): Promise<string | null> {
  // Before the lock is taken, because the write barrier makes a new connection wait.
  const connection = await connectLocally(work, signal).catch(() => null);
  // A restart or a new configuration may be what lets the agent connect again. The former record stays.
  if (connection === null) return null;
  const record = (): Promise<string | null> => recordThrough(connection, work, moment, signal);
  try {
    return await (moment === 'started' ? record() : work.alone(record));
  } finally {
    await connection.close();
  }
}

async function recordThrough(
  connection: Connection,
  work: ManagedContext,
  moment: 'started' | 'running',
  signal: AbortSignal,
): Promise<string | null> {
  const running = await connection.run(runningSettings(), signal);
  const entries = await connection.run(fileEntries(), signal);
  const hbaError = await connection.run(hbaObstacle(), signal);
  const before = await readWorkingSettings(work);
  const now = new Map(running.map(({ name, value }) => [name, value]));
  const isTlsValid = (await tlsObstacle(work.place.directory.root, now)) === null;
  const recorded = running.flatMap(({ name, value, needsRestart }) => {
    const isProven = needsRestart || moment === 'started' || (isTlsValid && tlsSettings.includes(name));
    return isRevertible(name) ? [[name, isProven ? value : (before?.values[name] ?? value)] as const] : [];
  });
  const hba = running.filter(({ name }) => name === 'hba_file').map(({ value }) => value);
  const included = [...new Set(entries.map(({ file }) => file))].filter((file) => isOperators(work, file));
  const areValid = !entries.some(({ file, hasError }) => hasError && included.includes(file));
  await onWorkingFiles(work, 'save', [...(hbaError === null ? hba : []), ...(areValid ? included : [])]);
  const note = {
    member: work.settings.member,
    major: await majorOf(work),
    values: Object.fromEntries(recorded),
    files: [...hba, ...included],
    reverted: before?.reverted ?? null,
  };
  // A full disk must not prevent a restart or a change of the configuration. The former note stays usable.
  await writeWorkingSettings(work, note).catch(() => undefined);
  return hbaError;
}

/** The other files contain the role, the upstream and the synchronous standbys, so an old version is never restored. */
function isOperators({ place }: ManagedContext, file: string): boolean {
  const name = basename(file);
  return (
    file !== join(place.configDir, 'postgresql.conf') &&
    name !== 'postgresql.auto.conf' &&
    name !== storedFiles.memberConf.name &&
    !name.startsWith(ownPrefix)
  );
}
