import { readFile, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError } from '../../../base/errors.ts';
import { oneAtATime } from '../../../base/one-at-a-time.ts';
import { withTimeout } from '../../../base/with-timeout.ts';
import type { ServerPlan } from '../../../domain/managed.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { makeDirectory, nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { freeBytesAt, sparedBytes } from '../../../postgres/files/free-space.ts';
import { hasBeenStandby } from '../../../postgres/files/recovery-signal.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { configuredValues } from '../conf/configured-values.ts';
import { configOptions } from '../conf/server-conf.ts';
import { archiveCommands, runArchiveCommand } from '../wal/archive-commands.ts';
import { archiveOf } from '../wal/archive.ts';
import { archiveCompleter } from '../wal/complete-archive.ts';

/*
 * With `archive_mode = on`, nobody archives the WAL that a primary had not archived when it lost its role: its successor
 * regards streamed WAL as archived, and a standby recycles it. So the agent archives it. What the archive does not take
 * in time waits in a spool directory, which has the structure of `pg_wal`.
 */

/** How long a stopped server waits for the archive. */
const stoppedMs = 15_000;
const leaderlessMs = 3_000;
/** The limit for one file while nothing waits for it. */
const fileMs = 60_000;
/** One file that the archive refuses must not block the others. */
const mostFailures = 3;

/**
 * Runs before WAL is discarded. Throws if a file can be neither archived nor saved. Stray WAL is only saved, because
 * the cluster may have written other WAL under the same names.
 */
export async function rescueWal(work: ManagedContext, kind: 'own' | 'stray', signal: AbortSignal): Promise<void> {
  const { wal } = work.place.directory;
  const diverged = `diverged-${Math.round(work.settings.clock.wallMs())}`;
  // Files may have been spooled before it was known that their timeline is abandoned.
  for (const name of kind === 'stray' ? await namesIn(work.place.walSpool) : [])
    if (/^\d+$/.test(name)) await serverShell(work, 'mv "$1/$2" "$1/$3-$2"', [work.place.walSpool, name, diverged]);
  if ((await readyIn(wal)).length === 0) return;
  const mode = await archiveMode(work);
  if (mode === 'off' || (mode !== 'always' && !(await wasPrimary(work)))) return;
  // `archivePendingWal` retries what fails here, and reports it.
  if (kind === 'own') await archiveFolder(work, wal, withTimeout(signal, stoppedMs)).catch(() => undefined);
  await spool(work, kind === 'own' ? await systemIdentifierIn(work.place.directory) : diverged, signal);
}

/** The same for a WAL volume whose data is gone. Nothing shows any longer whether its timeline was abandoned. */
export async function rescueLeftWal(work: ManagedContext, wal: string, signal: AbortSignal): Promise<void> {
  // The leader has every history file.
  if (!(await readyIn(wal)).some((name) => !name.endsWith('.history'))) return;
  const place = { ...work.place, directory: { ...work.place.directory, wal } };
  await spool({ ...work, place }, `diverged-${Math.round(work.settings.clock.wallMs())}`, signal);
}

/** Runs before a former primary starts as a standby, whose first restartpoint may recycle the files. */
export async function spoolBeforeFollowing(
  work: ManagedContext,
  { upstream }: ServerPlan,
  signal: AbortSignal,
): Promise<void> {
  if (!(await isLeftInPgWal(work))) return;
  // Without an upstream the server may be about to lead again: it must start soon, and can call its `archive_library`.
  if (upstream === null && (await archiveCommands(work, signal)).archive === '') return;
  const limit = upstream === null ? withTimeout(signal, leaderlessMs) : signal;
  await spool(work, await systemIdentifierIn(work.place.directory), limit);
}

/** Whether `archivePendingWal` has anything to do. */
export async function hasPendingWal(work: ManagedContext): Promise<boolean> {
  return (await namesIn(work.place.walSpool)).length > 0 || isLeftOnStandby(work);
}

export interface Archiver {
  /** Archives the pending WAL. On a primary, then adds what the archive lacks of earlier timelines. */
  run(work: ManagedContext, signal: AbortSignal): Promise<void>;
  /** Interrupts `run`, whose command may hang, for a task that uses the same files. */
  without(task: () => Promise<void>): Promise<void>;
}

export function createArchiver(): Archiver {
  const complete = archiveCompleter();
  const alone = oneAtATime();
  let interruption = new AbortController();
  return {
    run: (work, signal) => {
      interruption = new AbortController();
      const limited = AbortSignal.any([signal, interruption.signal]);
      return alone(async () => {
        await archivePendingWal(work, limited).catch(async (error: unknown) => {
          // It must not wait, because the pending WAL needs a retry.
          await complete(work, false, limited).catch(() => undefined);
          throw error;
        });
        await complete(work, true, limited).catch((error: unknown) => {
          // An interruption means that this server is no longer the primary.
          if (signal.aborted || !limited.aborted) throw error;
        });
      });
    },
    without: (task) => {
      interruption.abort();
      return alone(task);
    },
  };
}

/** Archives what is pending while the server runs. Throws, naming the directory, as long as anything remains. */
async function archivePendingWal(work: ManagedContext, signal: AbortSignal): Promise<void> {
  const { directory, walSpool } = work.place;
  const own = await systemIdentifierIn(directory);
  if (await isLeftOnStandby(work))
    await spool(work, own, signal).catch(() => archiveFolder(work, directory.wal, signal));
  const folders = await namesIn(walSpool);
  if (folders.includes(own)) {
    await archiveFolder(work, join(walSpool, own), signal);
    await serverShell(work, 'rm -rf -- "$1"', [join(walSpool, own)]);
  }
  const other = folders.find((name) => name !== own);
  if (other !== undefined)
    throw new Error(
      `${join(walSpool, other)} holds WAL that is not part of this cluster's history; it is not archived`,
    );
  await rmdir(walSpool).catch(nullWhenMissing);
}

async function isLeftOnStandby(work: ManagedContext): Promise<boolean> {
  return (await isLeftInPgWal(work)) && hasBeenStandby(work.place.directory.root);
}

async function isLeftInPgWal(work: ManagedContext): Promise<boolean> {
  if ((await readyIn(work.place.directory.wal)).length === 0) return false;
  return (await wasPrimary(work)) && (await archiveMode(work)) === 'on';
}

/** A copy may have its source's `.ready` files, which the source archives itself. */
async function wasPrimary({ place: { directory } }: ManagedContext): Promise<boolean> {
  const names = await namesIn(directory.root);
  if (names.includes(storedFiles.term.name)) return true;
  return !names.includes('backup_label') && !(await hasBeenStandby(directory.root).catch(() => false));
}

/** If the configuration cannot be read, the `.ready` files show that archiving was on. */
async function archiveMode(work: ManagedContext): Promise<string> {
  const values = await configuredValues(
    work,
    configOptions(work),
    ['archive_mode'],
    new AbortController().signal,
  ).catch(() => null);
  return values?.get('archive_mode') ?? 'on';
}

/** Oldest first. */
async function readyIn(folder: string): Promise<readonly string[]> {
  const present = new Set(await namesIn(folder));
  return (await namesIn(join(folder, 'archive_status')))
    .flatMap((name) => /^([0-9A-F]{8}[\w.]*)\.ready$/.exec(name)?.[1] ?? [])
    .filter((name) => present.has(name));
}

const markDone = 'mv -f "$1/archive_status/$2.ready" "$1/archive_status/$2.done"';

/** Copies instead of linking, because PostgreSQL and pg_rewind overwrite WAL files in place. */
async function spool(work: ManagedContext, folder: string, signal: AbortSignal): Promise<void> {
  const { directory, walSpool } = work.place;
  const names = await readyIn(directory.wal);
  if (names.length === 0) return;
  let bytes = 0;
  for (const name of names) bytes += (await stat(join(directory.wal, name))).size;
  if ((await freeBytesAt(walSpool)) < bytes + Math.min(bytes, sparedBytes))
    throw new Error(
      `${names.length} files in ${directory.wal} are not archived, and ${walSpool} has no room for them; ` +
        'fix archive_command, or delete their .ready files to discard them',
    );
  if ((await stat(walSpool).catch(nullWhenMissing)) === null)
    await makeDirectory(walSpool, privateOwnership(work.user));
  const script = `umask 077; mkdir -p "$3/archive_status"
    cp "$1/$2" "$3/draft"; sync "$3/draft"; mv -f "$3/draft" "$3/$2"; : > "$3/archive_status/$2.ready"
    sync "$3/archive_status" "$3" "$3/.."; ${markDone}`;
  for (const name of names) await serverShell(work, script, [directory.wal, name, join(walSpool, folder)], signal);
}

async function archiveFolder(work: ManagedContext, folder: string, signal: AbortSignal): Promise<void> {
  const { archive, restore } = await archiveCommands(work, signal);
  const failures: string[] = [];
  for (const name of await readyIn(folder)) {
    const limit = withTimeout(signal, fileMs);
    try {
      await runArchiveCommand(work, archive, folder, name, limit).catch(async (error: unknown) => {
        // Many commands refuse a file that they have stored already, as after a crash.
        const stored = await archiveOf(work, restore, limit).get(name);
        if (stored?.equals(await readFile(join(folder, name))) !== true) throw error;
      });
      await serverShell(work, markDone, [folder, name]);
    } catch (error) {
      signal.throwIfAborted();
      failures.push(`${name}: ${limit.aborted ? `no result within ${fileMs / 1_000} s` : describeError(error)}`);
      if (limit.aborted || failures.length >= mostFailures) break;
    }
  }
  if (failures[0] !== undefined)
    throw new Error(
      `${(await readyIn(folder)).length} files are waiting in ${folder}; archive_command for ${failures[0]}`,
    );
}
