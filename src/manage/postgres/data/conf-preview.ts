import { existsSync } from 'node:fs';
import { chown, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { ServerPlan } from '../../../domain/managed.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { settingsIn, settingsOfSafety } from '../../../postgres/conf/conf-text.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { textOf, writeSynced } from '../../../postgres/files/durable-file.ts';
import { isStandbyOnDisk, signalFilesSince } from '../../../postgres/files/recovery-signal.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { runningSettings } from '../../../postgres/sql/running-settings.ts';
import { acceptedSettings } from '../conf/accepted-settings.ts';
import { authenticationSettings } from '../conf/authentication.ts';
import { acceptsFile, configuredValues } from '../conf/configured-values.ts';
import { lastStartOptions } from '../conf/layout.ts';
import { connectLocally, majorOf } from '../conf/own-server.ts';
import { serverConf, wantedSettings } from '../conf/server-conf.ts';
import { startableAsStandby } from '../conf/standby-minimums.ts';
import { usableParameters } from '../conf/start-check.ts';
import { standbySettings } from '../conf/upstream-conf.ts';
import { controlText } from './inspect.ts';

/** A value before and after; null = not set. Either may contain secrets. */
export interface Compared<T> {
  readonly name: string;
  readonly from: T;
  readonly to: T;
}

export interface ConfPreview {
  /** The settings whose effective value would change, in PostgreSQL's base units. */
  readonly settings: readonly (Compared<string | null> & { readonly needsRestart: boolean })[];
  /** The lines of `pg_hba.conf` and `pg_ident.conf`, whether they would change or not. */
  readonly rules: readonly Compared<readonly string[]>[];
  /** Planned settings that PostgreSQL would not accept. */
  readonly refused: readonly string[];
}

type Settings = ReadonlyMap<string, string>;

/**
 * What the plan would change on a running server that another manager has started. PostgreSQL itself evaluates the present
 * configuration and a draft in a temporary directory. `altered`: settings that the agent would make with ALTER SYSTEM.
 */
export async function previewConf(
  work: ManagedContext,
  planned: ServerPlan,
  altered: Settings,
  signal: AbortSignal,
): Promise<ConfPreview> {
  const { directory, configDir } = work.place;
  const options = await lastStartOptions(directory.root);
  if (options === null) throw new Error(`cannot read the server's start options in ${directory.root}`);
  const major = await majorOf(work);
  const isStandby = await isStandbyOnDisk(directory, major);
  const startable = isStandby ? startableAsStandby(planned, await controlText(work, signal), major).plan : planned;
  const former = settingsIn((await textOf(join(configDir, 'postgresql.conf'))) ?? '');
  const usable = await usableParameters(work, startable.parameters, former, signal);
  const plan = { ...startable, parameters: usable.parameters };
  const ofStandby = isStandby && major >= signalFilesSince ? Object.entries(standbySettings(work, plan, major)) : [];

  return withDraft(work, major, async (draft) => {
    const accepted = await acceptedSettings(former, wantedSettings(work, plan, major), async (settings) =>
      acceptsFile(work, await draft(settings), signal),
    );
    const written = new Map([...accepted.settings, ...ofStandby]);
    // The agent removes these from postgresql.auto.conf. Here the command line overrides that file instead.
    const enforced = [...[...written].filter(([name]) => settingsOfSafety.has(name)), ...altered];
    const drafted = [['config_file', await draft(written)], ...enforced].flatMap((pair) => ['-c', pair.join('=')]);
    // `carryAuthentication` keeps these as they are.
    const isCarried = (name: string): boolean => authenticationSettings.includes(name) && !written.has(name);
    const names = [...new Set([...written.keys(), ...former.keys(), ...altered.keys(), ...namesIn(options)])]
      .filter((name) => !isCarried(name) && name !== 'config_file')
      .sort();
    const before = await valuesOf(work, options, [...names, 'hba_file', 'ident_file'], signal);
    const after = new Map([...before, ...(await valuesOf(work, drafted, names, signal))]);
    const needRestart = await restartSettings(work, signal);
    const rulesOf = async (name: string, setting: string, lines: readonly string[] | null) => ({
      name,
      from: await linesIn(before.get(setting)),
      to: lines !== null && after.get(setting) === join(configDir, name) ? lines : await linesIn(after.get(setting)),
    });
    return {
      settings: names
        .map((name) => ({ name, from: before.get(name) ?? null, to: after.get(name) ?? null }))
        .filter(({ from, to }) => from !== to)
        .map((change) => ({ ...change, needsRestart: needRestart.has(change.name) })),
      rules: [
        await rulesOf('pg_hba.conf', 'hba_file', plan.hba),
        await rulesOf('pg_ident.conf', 'ident_file', plan.ident),
      ],
      refused: [...usable.refused, ...accepted.refused],
    };
  });
}

/** `draft` writes `postgresql.conf` with these settings into a private directory, and resolves to its path. */
async function withDraft<T>(
  work: ManagedContext,
  major: number,
  use: (draft: (settings: Settings) => Promise<string>) => Promise<T>,
): Promise<T> {
  const { configDir } = work.place;
  const base = [storedFiles.baseConf.name, 'postgresql.conf'].find((name) => existsSync(join(configDir, name)));
  // A relative include would be looked up beside the draft.
  const customConf = resolve(configDir, work.settings.customConf ?? base ?? '');
  const elsewhere = { ...work, settings: { ...work.settings, customConf } };
  const owner = privateOwnership(work.user);
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-preview-'));
  try {
    if (work.user !== null) await chown(folder, owner.uid, owner.gid);
    return await use(async (settings) => {
      const path = join(folder, 'postgresql.conf');
      await writeSynced(path, await serverConf(elsewhere, settings, major), owner);
      return path;
    });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** The settings on the server's command line. */
function namesIn(options: readonly string[]): readonly string[] {
  return options.flatMap((word) => /^(?:--)?([\w.-]+)=/.exec(word)?.[1]?.replaceAll('-', '_').toLowerCase() ?? []);
}

/** `postgres -C` loads no libraries, so it fails for an extension's setting that no file sets. */
async function valuesOf(
  work: ManagedContext,
  options: readonly string[],
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string | null>> {
  const builtIn = names.filter((name) => !name.includes('.'));
  const values = new Map<string, string | null>(await configuredValues(work, options, builtIn, signal));
  for (const name of names.filter((it) => it.includes('.'))) {
    const found = await configuredValues(work, options, [name], signal).catch(() => null);
    values.set(name, found?.get(name) ?? null);
  }
  signal.throwIfAborted();
  return values;
}

async function restartSettings(work: ManagedContext, signal: AbortSignal): Promise<ReadonlySet<string>> {
  const connection = await connectLocally(work, signal);
  try {
    const settings = await connection.run(runningSettings(), signal);
    return new Set(settings.filter(({ needsRestart }) => needsRestart).map(({ name }) => name));
  } finally {
    await connection.close();
  }
}

async function linesIn(path: string | null | undefined): Promise<readonly string[]> {
  return path == null ? [] : ((await textOf(path)) ?? '').split('\n');
}
