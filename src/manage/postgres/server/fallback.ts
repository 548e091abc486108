import { describeError } from '../../../base/errors.ts';
import type { PendingRestart } from '../../../domain/managed.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { pinSettings, unpinSettings } from '../../../postgres/conf/pinned-settings.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { isStandbyOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { ServerError } from '../../../postgres/port.ts';
import { configuredValues } from '../conf/configured-values.ts';
import { majorOf } from '../conf/own-server.ts';
import { configOptions } from '../conf/server-conf.ts';
import { standbyMinimums } from '../conf/standby-minimums.ts';
import { isStartForbidden } from '../conf/start-permission.ts';
import { onWorkingFiles } from '../conf/working-files.ts';
import {
  readWorkingSettings,
  recordWorkingSettings,
  type WorkingSettings,
  writeWorkingSettings,
} from '../conf/working-settings.ts';
import { controlText } from '../data/inspect.ts';

/**
 * Calls `start`. If the server exits, tries the last working settings, the last valid files, and both. Resolves to the
 * settings that were reverted. If nothing helps, the files are left as they were and the first error is thrown.
 */
export async function startWithFallback(
  work: ManagedContext,
  start: () => Promise<void>,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const { directory } = work.place;
  await work.alone(() => unpinSettings(directory, 'fallback'));
  const failure = await exitOf(start);
  return work.alone(async () => {
    const working = await readWorkingSettings(work);
    // A file that an earlier start has replaced is still not the operator's version.
    const earlier = await onWorkingFiles(work, 'unresolved', working?.reverted?.files ?? []);
    const note = async (reverted: WorkingSettings['reverted']): Promise<void> => {
      // A full disk must not prevent the start.
      if (working !== null) await writeWorkingSettings(work, { ...working, reverted }).catch(() => undefined);
    };
    if (failure === null) {
      await note(
        earlier.length === 0 ? null : { values: {}, files: [...earlier], error: working?.reverted?.error ?? '' },
      );
      await recordStart(work, signal);
      return new Map();
    }
    if (working === null || (await isStartForbidden(directory))) throw failure;
    const startsWith = async (reverted: PendingRestart, files: readonly string[]): Promise<boolean> => {
      // Noted first, because the server may finish its start after the agent has stopped waiting.
      const values = Object.fromEntries([...reverted].map(([name, { to }]) => [name, to]));
      await note({ values, files: [...new Set([...earlier, ...files])], error: describeError(failure) });
      try {
        await pinSettings(directory, 'fallback', new Map([...reverted].map(([name, { from }]) => [name, from])));
        if ((await exitOf(start)) !== null) return false;
        await recordStart(work, signal);
        return true;
      } finally {
        await unpinSettings(directory, 'fallback');
      }
    };
    const changed = await changedSettings(work, working, signal);
    if (changed.size > 0 && (await startsWith(changed, []))) return changed;
    for (const group of fileGroups(await onWorkingFiles(work, 'changed', working.files), working.values['hba_file'])) {
      const files = await onWorkingFiles(work, 'restore', group);
      if (await startsWith(new Map(), files)) return new Map();
      if (files.length === 0) continue;
      const stillChanged = await changedSettings(work, working, signal);
      if (stillChanged.size > 0 && (await startsWith(stillChanged, files))) return stillChanged;
      await onWorkingFiles(work, 'undo', files);
    }
    await note(working.reverted);
    throw failure;
  });
}

/**
 * The sets of files to restore, in the order of the attempts. An older `pg_hba.conf` may admit more clients, so it is
 * used only after the server has failed again with every other file restored.
 */
function fileGroups(changed: readonly string[], hba: string | undefined): readonly (readonly string[])[] {
  if (changed.length === 0) return [];
  if (hba === undefined || !changed.includes(hba)) return [changed];
  const others = changed.filter((file) => file !== hba);
  return [others, [hba], ...(others.length === 0 ? [] : [changed])];
}

/** The error of a server that exited during its start. A slow or aborted start is no evidence against the settings. */
async function exitOf(start: () => Promise<void>): Promise<ServerError | null> {
  try {
    await start();
    return null;
  } catch (error) {
    if (error instanceof ServerError && error.trouble === 'not_running') return error;
    throw error;
  }
}

async function recordStart(work: ManagedContext, signal: AbortSignal): Promise<void> {
  try {
    await recordWorkingSettings(work, 'started', signal);
  } catch {
    // The start has succeeded. A server that is still in recovery is recorded when it is next configured.
  }
}

/** The settings whose configured value differs from the last working one; none if the files cannot be read. */
async function changedSettings(
  work: ManagedContext,
  working: WorkingSettings,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const isStandby = await isStandbyOnDisk(work.place.directory, await majorOf(work));
  const minimums = isStandby ? standbyMinimums(await controlText(work, signal)) : null;
  const configured = await valuesInFiles(work, Object.keys(working.values), signal);
  return new Map(
    [...configured].flatMap(([name, to]) => {
      const last = working.values[name] ?? to;
      const least = minimums?.get(name);
      const from = least === undefined ? last : String(Math.max(least, Number(last)));
      return from === to ? [] : [[name, { from, to }] as const];
    }),
  );
}

/** `postgres -C` fails for a setting of an extension that no file mentions, so each of those is read separately. */
async function valuesInFiles(
  work: ManagedContext,
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const groups = [
    names.filter((name) => !name.includes('.')),
    ...names.filter((name) => name.includes('.')).map((name) => [name]),
  ];
  const values: (readonly [string, string])[] = [];
  for (const group of groups.filter(({ length }) => length > 0)) {
    values.push(...(await configuredValues(work, configOptions(work), group, signal).catch(() => [])));
    signal.throwIfAborted();
  }
  return new Map(values);
}

/** What the last start had to revert, as long as the configuration that failed is unchanged; otherwise null. */
export async function revertedBecause(work: ManagedContext, signal: AbortSignal): Promise<string | null> {
  const working = await readWorkingSettings(work);
  if (working?.reverted == null) return null;
  const { values, files, error } = working.reverted;
  // A TLS setting works without a restart once its file is corrected.
  const names = Object.keys(values).filter((name) => working.values[name] !== values[name]);
  const now = await valuesInFiles(work, names, signal);
  const isUnchanged = names.every((name) => now.get(name) === values[name]);
  const unresolved = await onWorkingFiles(work, 'unresolved', files);
  const what = [
    ...(isUnchanged ? names : []),
    ...unresolved.map((file) => `${file} (the rejected version is ${file}${storedFiles.rejectedVersion.name})`),
  ];
  if (what.length === 0) return null;
  return `PostgreSQL did not start with its new configuration and runs with the last working settings of ${what.join(', ')}: ${error}`;
}
