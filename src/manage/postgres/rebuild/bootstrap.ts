import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ServerPlan } from '../../../domain/managed.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { settingLine } from '../../../postgres/conf/conf-text.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { longOptions, programFile, runProgram } from '../../../postgres/control/program.ts';
import { ownershipOf } from '../../../postgres/files/data-directory.ts';
import { replaceFile, textOf, writeSynced } from '../../../postgres/files/durable-file.ts';
import type { Place } from '../../../postgres/files/place.ts';
import { removeRecoverySignals, signalFilesSince, signalRecovery } from '../../../postgres/files/recovery-signal.ts';
import { forgetOriginal } from '../../../postgres/files/restored-files.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import type { BootstrapMethod, ManagedServerSettings } from '../../../postgres/managed-settings.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Address } from '../../../postgres/settings.ts';
import { keepStatementsSecret } from '../../../postgres/sql/upstream-conninfo.ts';
import { writeClosedFile } from '../conf/closed-file.ts';
import { majorOf } from '../conf/own-server.ts';
import { writePgpass } from '../conf/pgpass.ts';
import { writeServerConf } from '../conf/server-conf.ts';
import { startableAsStandby } from '../conf/standby-minimums.ts';
import { writePrimary } from '../conf/upstream-conf.ts';
import { endMeasuring, measureRestore } from '../data/copy-progress.ts';
import { removeFuturePrepared } from '../data/future-prepared.ts';
import { controlText } from '../data/inspect.ts';
import { forgetLayout } from '../data/kept-layout.ts';
import { measureReplay } from '../data/replay-progress.ts';
import { withEmptyDirectories } from '../data/staging.ts';
import { asUnfinished, endLeftProgram, mark } from '../data/unfinished.ts';
import { writeTerm } from '../files/term-file.ts';
import { type PrivateServer, withPrivateServer } from '../server/private-server.ts';
import { startServer } from '../server/run-server.ts';
import { createOrAlterRole, grantRewind, roleExists, type RoleToMake } from '../sql/roles.ts';
import { expectEmpty, makeDataDirectory, withoutDirectory } from './empty-directory.ts';

/** Makes a cluster in an empty directory and starts it as a configured primary. If `mayOpen` rejects, it is not started. */
export async function bootstrapServer(
  work: ManagedContext,
  plan: ServerPlan,
  mayOpen: () => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  const { method, hba } = settings.bootstrap;
  await endLeftProgram(place, settings.clock);
  const wasMissing = await makeDataDirectory(work);
  await expectEmpty(work);
  await forgetLayout(work);
  await writePgpass(work);
  await asUnfinished(place, user, 'bootstrap', async (pidFile) => {
    if (method.kind === 'initdb') await initialize(work, method, pidFile, signal);
    else await withoutDirectory(work, wasMissing, () => restore(work, method, pidFile, signal));
    // The marker can now identify the data.
    await mark(place, user, 'bootstrap');
    // A restored backup may contain the command line of another server.
    await rm(join(place.directory.root, 'postmaster.opts'), { force: true });
    if (method.kind === 'command') {
      await forgetOriginal(place.directory, 'bootstrap');
      await writeClosedFile(work, 'open');
    }
    const major = await majorOf(work);
    if (plan.hba === null && hba.length > 0) await appendHba(work, hba);
    // A restored backup first recovers like a standby, which needs some settings to be as high as on its former
    // primary. Afterwards it is started as planned.
    const { plan: startable } = startableAsStandby(plan, await controlText(work, signal), major);
    await writeServerConf(work, startable, major, signal);
    if (method.kind === 'command') await prepareRecovery(work, method, major);
    else await writePrimary(work, major);
    await removeFuturePrepared(work, major, signal);
    if (method.kind === 'command') measureReplay(work, { archiveEnd: null, isTargeted: true }, signal);
    await withPrivateServer(work, (server) => furnish(work, server, pidFile, signal), signal);
    await writePrimary(work, major);
    // The data of a custom method may be a copy that other servers have, too. So it does not count as a new cluster.
    if (method.kind === 'initdb') await writeTerm(place.directory, settings.member, null);
    await mayOpen();
  });
  await startServer(work, plan, 'as_it_is', signal);
}

async function appendHba({ place }: ManagedContext, lines: readonly string[]): Promise<void> {
  const path = join(place.configDir, 'pg_hba.conf');
  const text = (await textOf(path)) ?? (await textOf(join(place.directory.root, 'pg_hba.conf'))) ?? '';
  await replaceFile(path, `${text}${lines.join('\n')}\n`, await ownershipOf(place.directory));
}

async function initialize(
  work: ManagedContext,
  method: Extract<BootstrapMethod, { kind: 'initdb' }>,
  pidFile: string,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  const { user: superuser, password } = settings.credentials;
  const passwordFile = place.unfinished + storedFiles.unfinished.endings.password;
  const args = [`--username=${superuser}`];
  const file = programFile(settings, 'initdb');
  try {
    if (password !== null) {
      await writeSynced(passwordFile, `${password}\n`, privateOwnership(user));
      args.push(`--pwfile=${passwordFile}`);
      // By default initdb lets every local user in as any role, even when a password is set.
      if (!method.options.some(({ name }) => name.startsWith('auth'))) args.push('--auth=scram-sha-256');
    }
    await withEmptyDirectories(work, method.options, (options) =>
      runProgram({ file, args: [...args, ...longOptions(options)], user, pidFile }, settings.clock, signal),
    );
  } finally {
    await rm(passwordFile, { force: true });
  }
}

async function restore(
  work: ManagedContext,
  method: Extract<BootstrapMethod, { kind: 'command' }>,
  pidFile: string,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  const usual = [
    { name: 'scope', value: settings.scope },
    { name: 'datadir', value: place.directory.root },
  ];
  const [file, ...first] = method.command;
  const args = [...first, ...longOptions([...(method.noParams ? [] : usual), ...method.options])];
  measureRestore(work);
  await runProgram({ file, args, user, pidFile }, settings.clock, signal);
}

/** Makes a restored backup recover to its configured target, and then become a primary. */
async function prepareRecovery(
  work: ManagedContext,
  method: Extract<BootstrapMethod, { kind: 'command' }>,
  major: number,
): Promise<void> {
  if (method.recoveryConf === null) {
    if (!method.keepExistingRecoveryConf) await writePrimary(work, major);
    return;
  }
  const { place } = work;
  const wanted = { recovery_target_action: 'promote', ...method.recoveryConf };
  const lines = Object.entries(wanted).map(([name, value]) => settingLine(name, value));
  const path =
    major < signalFilesSince
      ? join(place.directory.root, 'recovery.conf')
      : join(place.configDir, storedFiles.upstream.name);
  await removeRecoverySignals(place.directory);
  await replaceFile(path, `${lines.join('\n')}\n`, await ownershipOf(place.directory));
  if (major >= signalFilesSince) await signalRecovery(place.directory);
}

async function furnish(
  work: ManagedContext,
  server: PrivateServer,
  pidFile: string,
  signal: AbortSignal,
): Promise<void> {
  const { settings, place, user } = work;
  endMeasuring(work);
  const connection = await server.connect(signal);
  try {
    await makeRoles(connection, settings, signal);
  } finally {
    await connection.close();
  }
  const { postBootstrap } = settings.bootstrap;
  if (postBootstrap === null) return;
  const [file, ...first] = postBootstrap;
  const args = [...first, urlOf(server.address, settings.credentials.user)];
  const environment = { ...passfile(place), PGOPTIONS: '-c synchronous_commit=local -c statement_timeout=0' };
  await runProgram({ file, args, user, environment, pidFile }, settings.clock, signal);
}

function passfile({ pgpass }: Place): Readonly<Record<string, string>> {
  return { PGPASSFILE: pgpass };
}

/** In a URL, the folder of a socket is written as a host, with its slashes encoded. */
function urlOf({ host, port, database }: Address, user: string): string {
  return `postgresql://${encodeURIComponent(user)}@${encodeURIComponent(host)}:${port}/${encodeURIComponent(database)}`;
}

/** Makes or alters the configured roles: superuser, replication, rewind, and those of `bootstrap.users`. */
async function makeRoles(connection: Connection, settings: ManagedServerSettings, signal: AbortSignal): Promise<void> {
  await connection.run(keepStatementsSecret(), signal);
  const { credentials, replication, rewind, bootstrap } = settings;
  const superuser = { name: credentials.user, password: credentials.password, options: ['SUPERUSER'] };
  await makeRole(connection, superuser, signal);
  for (const user of bootstrap.users) await makeRole(connection, user, signal);
  if (replication !== null && replication.user !== credentials.user) {
    await makeRole(
      connection,
      { name: replication.user, password: replication.password, options: ['REPLICATION'] },
      signal,
    );
  }
  if (rewind !== null && rewind.user !== credentials.user) {
    await makeRole(connection, { name: rewind.user, password: rewind.password, options: [] }, signal);
    for (const statement of grantRewind(rewind.user)) await connection.run(statement, signal);
  }
}

async function makeRole(connection: Connection, role: RoleToMake, signal: AbortSignal): Promise<void> {
  const exists = await connection.run(roleExists(role.name), signal);
  await connection.run(createOrAlterRole(role, exists), signal).catch((error: unknown) => {
    // PostgreSQL's message may quote the refused text, which could be a password here.
    const { trouble, sqlstate } = error instanceof ServerError ? error : { trouble: 'other' as const, sqlstate: null };
    throw new ServerError(`create role ${role.name}: SQLSTATE ${sqlstate ?? 'unknown'}`, trouble, sqlstate);
  });
}
