import { join } from 'node:path';
import { describeError } from '../../../base/errors.ts';
import { methodName, needsNoLeader, type ReplicaMethod } from '../../../domain/server-commands.ts';
import type { DataSource } from '../../../domain/source.ts';
import { isDeletedAfterCopy } from '../../../domain/stored-files.ts';
import { parseUrl } from '../../../domain/url.ts';
import { unpinAllSettings } from '../../../postgres/conf/pinned-settings.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { inEnglish, longOptions, programFile, runProgram } from '../../../postgres/control/program.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { contentsOf } from '../../../postgres/files/data-entries.ts';
import { removeTree } from '../../../postgres/files/durable-file.ts';
import { freeBytesAt } from '../../../postgres/files/free-space.ts';
import { signalStandby } from '../../../postgres/files/recovery-signal.ts';
import type { ProgramOption } from '../../../postgres/managed-settings.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Address } from '../../../postgres/settings.ts';
import { keyPasswordEnvironment } from '../conf/key-password.ts';
import { majorOf } from '../conf/own-server.ts';
import { writePgpass } from '../conf/pgpass.ts';
import { conninfoOf, replicationRole } from '../conf/upstream-conf.ts';
import { removeWorkingFiles } from '../conf/working-files.ts';
import { measureByDirectory, measureRestore, runWithProgress } from '../data/copy-progress.ts';
import {
  forgetLayout,
  type KeptLayout,
  keptLayout,
  layoutOnDisk,
  restoreLayout,
  writeLayout,
} from '../data/kept-layout.ts';
import { withEmptyDirectories } from '../data/staging.ts';
import { syncData } from '../data/sync-data.ts';
import { asUnfinished, endLeftProgram } from '../data/unfinished.ts';
import { saveConfigInCopy } from '../files/saved-config.ts';
import { clearData, expectEmpty, giveUpAside, makeDataDirectory, withoutDirectory } from './empty-directory.ts';
import { destinationsOf, layoutOptions, volumesAt } from './layout-options.ts';
import { clearLeftovers, mountedWal, type Replacement } from './leftovers.ts';
import { expectOwnVolumes, installedMajor } from './own-volumes.ts';

/**
 * Copies the data of `source` by the first method that succeeds: of those that are named, or else of all. The
 * source's own slotkeeper files are left out.
 */
export async function cloneData(
  work: ManagedContext,
  source: DataSource,
  url: string,
  {
    names,
    isAskedFor,
    config,
  }: { readonly names: readonly string[]; readonly isAskedFor: boolean; readonly config?: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  const { settings } = work;
  const database = parseUrl(url)?.database ?? settings.address.database;
  const connstring = conninfoOf(work, source, replicationRole(work), { dbname: database });
  const address = { host: source.host, port: source.port, database };
  await copyByFirst(
    work,
    methodsNamed(settings, names),
    { connstring, address, systemIdentifier: source.expected?.systemIdentifier, isAskedFor },
    `copy the data of ${source.member}`,
    signal,
    config,
  );
}

/** Restores the data from a backup, by the first method that succeeds and needs no running server. */
export async function restoreData(work: ManagedContext, signal: AbortSignal): Promise<void> {
  const methods = work.settings.replicaMethods.filter(needsNoLeader);
  await copyByFirst(
    work,
    methods,
    { connstring: '', address: null, systemIdentifier: undefined, isAskedFor: false },
    'restore the data',
    signal,
  );
}

async function copyByFirst(
  work: ManagedContext,
  methods: readonly ReplicaMethod[],
  source: Pick<Copying, 'connstring' | 'address' | keyof Replacement>,
  what: string,
  signal: AbortSignal,
  config?: string,
): Promise<void> {
  const { place, user, settings } = work;
  await endLeftProgram(place, settings.clock);
  const wasMissing = await makeDataDirectory(work);
  if ((await contentsOf(place.directory.root)).join() === 'pg_wal')
    await clearLeftovers(work, await mountedWal(work), source, signal);
  // Also for a method with `keep_data`: if it fails, the directory is emptied.
  await expectEmpty(work);
  const layout = await keptLayout(work);
  if (layout !== null) {
    await expectOwnVolumes(work);
    // What a failed attempt leaves in the volumes has the source's identifier.
    const { systemIdentifier } = source;
    const identifiers = systemIdentifier === undefined ? [] : [...(layout.identifiers ?? []), systemIdentifier];
    await writeLayout(work, { ...layout, identifiers: [...new Set(identifiers)] });
  }
  await writePgpass(work);
  await asUnfinished(place, user, 'clone', async (pidFile) => {
    const failures: string[] = [];
    for (const method of methods) {
      signal.throwIfAborted();
      try {
        await copyBy(work, method, { ...source, layout, wasMissing, pidFile }, signal);
        await removeOwnFiles(work);
        if (layout !== null) await restoreLayout(work, layout);
        if (config !== undefined) await saveConfigInCopy(place.directory, config);
        await signalStandby(place.directory, await majorOf(work));
        return;
      } catch (error) {
        failures.push(`${methodName(method)}: ${describeError(error)}`);
      }
    }
    throw new ServerError(`${what}: ${failures.join('; ')}`, 'other', null);
  });
  await forgetLayout(work);
}

/** Deletes the slotkeeper files that came with a copy, because they describe the other server. */
export async function removeOwnFiles(work: ManagedContext): Promise<void> {
  const { place } = work;
  await unpinAllSettings(place.directory);
  await removeWorkingFiles(work);
  for (const name of await namesIn(place.directory.root)) {
    if (isDeletedAfterCopy(name) || name === 'postmaster.opts') await removeTree(join(place.directory.root, name));
  }
}

/** A fast copy writes about this much between two checks of the free space. */
const fullBelowBytes = 128 * 2 ** 20;

interface Copying extends Replacement {
  /** How to connect to the server that is copied; empty = there is none. */
  readonly connstring: string;
  readonly address: Address | null;
  /** That of the data which the copy replaces; null = there was none. */
  readonly layout: KeptLayout | null;
  /** There was no data directory before. */
  readonly wasMissing: boolean;
  readonly pidFile: string;
}

async function copyBy(
  work: ManagedContext,
  method: ReplicaMethod,
  copying: Copying,
  signal: AbortSignal,
): Promise<void> {
  const { connstring, address, wasMissing, pidFile } = copying;
  if (method.kind === 'command') {
    if (!method.keepData) await clearData(work);
    if (address === null) measureRestore(work);
    else measureByDirectory(work, address, signal);
    const isFirst = wasMissing && !method.keepData;
    await withoutDirectory(work, isFirst, () => runCommandMethod(work, method, connstring, pidFile, signal));
    return;
  }
  await clearData(work);
  const backup = async (): Promise<void> => {
    const options = [...(await makeRoom(work, copying, method.options, signal)), ...method.options];
    await withEmptyDirectories(work, options, (all) => runBaseBackup(work, all, connstring, pidFile, signal));
  };
  // pg_basebackup deletes its files when it fails, so a full disk shows only while it runs.
  let leastFreeBytes = Infinity;
  const ended = new AbortController();
  const watch = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      leastFreeBytes = Math.min(leastFreeBytes, await freeBytesAt(work.place.directory.root).catch(() => Infinity));
      await pause(work.settings.clock, 100, ended.signal);
    }
  };
  void watch();
  await backup()
    .finally(() => ended.abort())
    .catch(async (error: unknown) => {
      if (signal.aborted || leastFreeBytes > fullBelowBytes || !(await giveUpAside(work))) throw error;
      await clearData(work);
      await backup();
    });
  await syncData(work, pidFile, signal);
}

/** Empties the folders for WAL and tablespaces; resolves to the options that send pg_basebackup there. */
async function makeRoom(
  work: ManagedContext,
  copying: Copying,
  given: readonly ProgramOption[],
  signal: AbortSignal,
): Promise<readonly ProgramOption[]> {
  if (copying.address === null) return [];
  const kept = await keptLayout(work);
  const destinations = await destinationsOf(work, kept?.links ?? [], copying.address, given, signal);
  await clearLeftovers(work, await volumesAt(work, destinations), copying, signal);
  const { tablespaces } = destinations;
  if (tablespaces.length > 0) {
    // A failed pg_basebackup deletes its links but not its tablespaces. This lets the next attempt find them.
    const layout = kept ?? (await layoutOnDisk(work));
    const others = layout.links.filter(({ name }) => !tablespaces.some((one) => one.name === name));
    const links = [...others, ...tablespaces.map(({ name, text, target }) => ({ name, text, target }))];
    await writeLayout(work, { ...layout, major: await installedMajor(work), links });
  }
  return layoutOptions(work, destinations);
}

async function runBaseBackup(
  work: ManagedContext,
  options: Extract<ReplicaMethod, { kind: 'basebackup' }>['options'],
  connstring: string,
  pidFile: string,
  signal: AbortSignal,
): Promise<string> {
  const { settings, user } = work;
  const own = [
    '--wal-method=stream',
    `--dbname=${connstring}`,
    '--no-password',
    '--no-sync',
    // Otherwise the copy waits for the source's next checkpoint, which may be minutes away.
    ...(options.some(({ name }) => name === 'checkpoint') ? [] : ['--checkpoint=fast']),
  ];
  // pg_basebackup refuses `--progress` together with this option.
  const hasProgress = !options.some(({ name }) => name === 'no-estimate-size');
  const args = [...own, ...(hasProgress ? ['--progress'] : []), ...longOptions(options)];
  const file = programFile(settings, 'pg_basebackup');
  const environment = { ...inEnglish, ...(await keyPasswordEnvironment(work, 'replication')) };
  const run = { file, args, user, environment, pidFile };
  if (hasProgress) return runWithProgress(work, run, signal);
  measureByDirectory(work, null, signal);
  return runProgram(run, settings.clock, signal);
}

async function runCommandMethod(
  work: ManagedContext,
  method: Extract<ReplicaMethod, { kind: 'command' }>,
  connstring: string,
  pidFile: string,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  const usual = [
    { name: 'scope', value: settings.scope },
    { name: 'role', value: 'replica' },
    { name: 'datadir', value: place.directory.root },
    { name: 'connstring', value: connstring },
  ];
  const [file, ...first] = method.command;
  const args = [...first, ...longOptions([...method.options, ...(method.noParams ? [] : usual)])];
  const environment = { PGPASSFILE: place.pgpass, ...(await keyPasswordEnvironment(work, 'replication')) };
  await runProgram({ file, args, user, environment, pidFile }, settings.clock, signal);
}

/** The methods for copying another cluster's primary may differ from those for copying a member. */
function methodsNamed(
  { replicaMethods, remoteMethods }: ManagedContext['settings'],
  names: readonly string[],
): readonly ReplicaMethod[] {
  if (names.length === 0) return replicaMethods;
  return names.map((name) => {
    const method = [...remoteMethods, ...replicaMethods].find((one) => methodName(one) === name);
    if (method !== undefined) return method;
    const plain: ReplicaMethod = { kind: 'basebackup', options: [] };
    if (name === 'basebackup') return plain;
    throw new ServerError(`copy the data: the agent's file defines no replica method ${name}`, 'other', null);
  });
}
