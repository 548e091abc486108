import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { majorOf } from '../../../domain/version.ts';
import { acceptedSettings } from '../../../manage/postgres/conf/accepted-settings.ts';
import { copyAuthenticationFile } from '../../../manage/postgres/conf/authentication-file.ts';
import { acceptsFile } from '../../../manage/postgres/conf/configured-values.ts';
import { startObstacle } from '../../../manage/postgres/conf/start-check.ts';
import { privately, type PrivateServer, withPrivateServer } from '../../../manage/postgres/server/private-server.ts';
import { stopFast } from '../../../manage/postgres/server/stop-server.ts';
import { untilStarted } from '../../../manage/postgres/server/until-started.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { programFile, runProgram } from '../../../postgres/control/program.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { isMissing, replaceFile } from '../../../postgres/files/durable-file.ts';
import type { FileSetting, OldServer } from '../../../postgres/sql/upgrade-facts.ts';
import { pluginLibraries } from '../../../slots/postgres/sql/plugins.ts';
import { carriedSettings, settingsText } from './carried-settings.ts';

/** The old server, and the contents of its configuration files. */
export interface Original {
  readonly server: OldServer;
  readonly settings: readonly FileSetting[];
  /** Output plugins of its slots. */
  readonly plugins: readonly string[];
}

export interface NewCluster {
  readonly major: number;
  /** An empty or missing folder for its WAL; null = in the data directory. */
  readonly walDir: string | null;
}

/** From this version on initdb makes checksums unless it is told not to. */
const checksumsByDefaultSince = 18;

/**
 * Makes an empty cluster of the new version, configured like the old one, and checks that a server starts on it.
 * Resolves to the settings that were left out, because the new version does not accept them. The target directory must
 * be empty.
 */
export async function makeNewCluster(
  { settings, place, user }: ManagedContext,
  target: ManagedContext,
  { major, walDir }: NewCluster,
  original: Original,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { server } = original;
  const args = initdbOptions(server, major, (await ownershipOf(place.directory)).fileMode === 0o640);
  const { root } = target.place.directory;
  const file = programFile(target.settings, 'initdb');
  await runProgram(
    { file, args: [`--pgdata=${root}`, ...(walDir === null ? [] : [`--waldir=${walDir}`]), ...args], user },
    settings.clock,
    signal,
  );
  const owner = await ownershipOf(target.place.directory);
  const clusters = { old: place.directory.root, made: root, owner };
  // initdb's own file would let every local user in.
  await copyAuthenticationFile(server.hbaFile, join(root, 'pg_hba.conf'), clusters);
  if (existsSync(server.identFile))
    await copyAuthenticationFile(server.identFile, join(root, 'pg_ident.conf'), clusters);
  // Certificates that are named without a folder are with the data.
  for (const path of server.sslFiles.filter((name) => !isAbsolute(name))) {
    const contents = await readFile(join(place.directory.root, path)).catch((error: unknown) => {
      if (isMissing(error)) return null;
      throw error;
    });
    if (contents !== null) await replaceFile(join(root, path), contents, owner);
  }
  const refused = await configure(target, withOriginLimit(original, major), signal);
  const obstacle = await startObstacle(target, [], signal);
  if (obstacle !== null) throw new Error(`the new version would not start: ${obstacle}`);
  await tryStart(target, signal);
  await expectPlugins(emptyWork(target, server.superuser), original.plugins, signal);
  return refused;
}

const originLimitSince = 18;
const defaultOriginLimit = 10;

/** Replication origins were limited by `max_replication_slots` before they got a setting of their own. */
function withOriginLimit({ server, settings }: Original, major: number): readonly FileSetting[] {
  const { value = '' } = settings.findLast(({ name }) => name.toLowerCase() === 'max_replication_slots') ?? {};
  const isNew = majorOf(server.versionNum) < originLimitSince && major >= originLimitSince;
  const limit = { name: 'max_active_replication_origins', value, file: '' };
  return isNew && Number(value) > defaultOriginLimit ? [...settings, limit] : settings;
}

/** The agent's own role and database come with the data. The empty cluster has only those that initdb creates. */
function emptyWork(target: ManagedContext, superuser: string): ManagedContext {
  const { address, credentials } = target.settings;
  const settings = {
    ...target.settings,
    address: { ...address, database: 'postgres' },
    credentials: { ...credentials, user: superuser },
  };
  return { ...target, settings };
}

/** The locales of the databases come with their data; these are for the tools that make the cluster. */
export function initdbOptions(server: OldServer, major: number, isOpenToGroup: boolean): readonly string[] {
  const { superuser, encoding, collate, ctype, hasChecksums, segmentBytes } = server;
  return [
    `--username=${superuser}`,
    `--encoding=${encoding}`,
    `--lc-collate=${collate}`,
    `--lc-ctype=${ctype}`,
    `--wal-segsize=${segmentBytes / 2 ** 20}`,
    ...(hasChecksums ? ['--data-checksums'] : major >= checksumsByDefaultSince ? ['--no-data-checksums'] : []),
    ...(isOpenToGroup ? ['--allow-group-access'] : []),
    // pg_upgrade writes nearly all files again, and syncs them then.
    '--no-sync',
  ];
}

const untilAgent = `# Written by slotkeeper upgrade; the agent replaces this file.
include '${storedFiles.baseConf.name}'
`;

async function configure(
  target: ManagedContext,
  settings: readonly FileSetting[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { root } = target.place.directory;
  const main = join(root, 'postgresql.conf');
  const owner = await ownershipOf(target.place.directory);
  const ofInitdb = await readFile(main, 'utf8');
  const all = carriedSettings(settings, new Set());
  const wanted = new Map([...all.main, ...all.generated, ...all.auto]);
  const write = async (taken: ReadonlyMap<string, string>): Promise<void> => {
    const carried = carriedSettings(settings, new Set([...wanted.keys()].filter((name) => !taken.has(name))));
    const header = '# Copied from the previous version by slotkeeper upgrade';
    await replaceFile(
      join(root, storedFiles.baseConf.name),
      `${ofInitdb}\n${header}\n${settingsText(carried.main)}`,
      owner,
    );
    await replaceFile(main, `${untilAgent}${settingsText(carried.generated)}`, owner);
    await replaceFile(join(root, 'postgresql.auto.conf'), settingsText(carried.auto), owner);
  };
  const accepted = await acceptedSettings(new Map(), wanted, async (draft) => {
    await write(draft);
    return acceptsFile(target, main, signal);
  });
  if (!accepted.isChecked) throw new Error(`the new version could not validate ${main}`);
  await write(accepted.settings);
  return accepted.refused;
}

/**
 * Keeps commits waiting for standbys as before, until the agent removes this line and writes the setting itself. Not
 * during pg_upgrade, when no standby is connected.
 */
export async function keepWaitingForStandbys(
  directory: DataDirectory,
  settings: readonly FileSetting[],
): Promise<void> {
  const name = 'synchronous_standby_names';
  const { value = '', isGenerated = false } = settings.findLast((setting) => setting.name.toLowerCase() === name) ?? {};
  if (value === '') return;
  const file = join(directory.root, isGenerated ? 'postgresql.conf' : 'postgresql.auto.conf');
  const text = `${await readFile(file, 'utf8')}${settingsText(new Map([[name, value]]))}`;
  await replaceFile(file, text, await ownershipOf(directory));
}

/** With the cluster's own `pg_hba.conf`: the new version may not understand every line of it. */
async function tryStart(target: ManagedContext, signal: AbortSignal): Promise<void> {
  const { place, settings } = target;
  const more = { ...quietAndNew, hba_file: join(place.directory.root, 'pg_hba.conf') };
  await privately(
    target,
    more,
    async (server, postmaster) => {
      await untilStarted(postmaster, server.connect, settings.clock, signal);
      await stopFast(place.directory, null, settings.clock, signal);
    },
    signal,
  );
}

/** pg_upgrade itself checks plugins only from version 17 on. */
async function expectPlugins(target: ManagedContext, plugins: readonly string[], signal: AbortSignal): Promise<void> {
  const look = async (server: PrivateServer): Promise<void> => {
    const connection = await server.connect(signal);
    try {
      const libraries = await connection.run(pluginLibraries(plugins), signal);
      const missing = plugins.filter((name) => !libraries.some(({ plugin }) => plugin === name));
      if (missing.length === 0) return;
      throw new Error(`slots need the output plugins ${missing.join(', ')}, which the new version lacks; install them`);
    } finally {
      await connection.close();
    }
  };
  await withPrivateServer(target, look, signal, quietAndNew);
}

/** From this version on `synchronized_standby_slots` can make consumers wait for standbys, which cannot reach such a server, and a login can run a trigger. */
const gateSince = 17;

/**
 * Settings of a server that only the upgrade may change: no jobs, subscriptions, autovacuum or login triggers. It logs to stderr, so that the command
 * can say why it does not start.
 */
export function quiet(major: number): Readonly<Record<string, string>> {
  const usual = { max_worker_processes: '0', autovacuum: 'off', logging_collector: 'off', log_destination: 'stderr' };
  return major < gateSince ? usual : { ...usual, synchronized_standby_slots: '', event_triggers: 'off' };
}

/**
 * For the new version. Its WAL must not reach the archive before the new cluster is in use. The old server may still occupy all huge
 * pages.
 */
export const quietAndNew = { ...quiet(gateSince), archive_mode: 'off', huge_pages: 'try' } as const;
