import { join } from 'node:path';
import type { ServerPlan } from '../../../domain/managed.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { isSameHost, serverLists, type Servers } from '../../../domain/url.ts';
import {
  conninfoWord,
  isOfRecovery,
  settingIn,
  settingLine,
  settingsOfMajor,
  settingsOfUpstream,
} from '../../../postgres/conf/conf-text.ts';
import { upstreamOf } from '../../../postgres/connection/conninfo.ts';
import { livenessOptions, sendTimeout } from '../../../postgres/connection/liveness.ts';
import { sslOptions } from '../../../postgres/connection/ssl-options.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { variablesOf } from '../../../postgres/control/start-environment.ts';
import { ownershipOf, postmasterPid } from '../../../postgres/files/data-directory.ts';
import { replaceFile, textOf } from '../../../postgres/files/durable-file.ts';
import {
  isStandbyOnDisk,
  recoveryConf,
  removeRecoverySignals,
  signalFilesSince,
  signalStandby,
} from '../../../postgres/files/recovery-signal.ts';
import { giveTimelinesBack } from '../../../postgres/files/taken-timelines.ts';
import type { Credentials } from '../../../postgres/settings.ts';
import { writeClosedFile } from './closed-file.ts';
import { passfileOf, writePgpass } from './pgpass.ts';
import { cleanAutoConf } from './server-conf.ts';

/** Makes a standby of the directory, from the next start on. */
export async function writeStandby(work: ManagedContext, plan: ServerPlan, major: number): Promise<void> {
  await giveTimelinesBack(work.place.directory);
  await writeUpstream(work, plan, major);
  await signalStandby(work.place.directory, major);
}

/** Writes the settings of a standby: where it streams from, and the other recovery settings. Resolves to whether anything was changed. */
export function writeUpstream(work: ManagedContext, plan: ServerPlan, major: number): Promise<boolean> {
  return work.alone(() => writeFiles(work, plan, major));
}

/**
 * Updates the other settings of a standby (its account, `recovery_conf`), unless its file names another upstream than the
 * planned one. Only `follow` changes the upstream.
 */
export function refreshUpstream(work: ManagedContext, plan: ServerPlan, major: number): Promise<boolean> {
  return work.alone(async () => {
    await writePgpass(work);
    const text = await textOf(standbyPath(work, major));
    if (text === null) return false;
    const conninfo = settingIn(text, 'primary_conninfo');
    if (conninfo === null) return writeRecoveryConfOnly(work, major);
    return streamsAsPlanned(conninfo, settingIn(text, 'primary_slot_name'), plan) && writeFiles(work, plan, major);
  });
}

function streamsAsPlanned(conninfo: string, slot: string | null, { upstream }: ServerPlan): boolean {
  // The upstream may only be unknown, which must not end a stream.
  if (upstream === null) return conninfo === '';
  const { host, port } = upstreamOf(conninfo);
  return isSameHost(upstream.host, host) && port === upstream.port && (slot ?? '') === (upstream.slot ?? '');
}

/**
 * A takeover replaces the `postgresql.conf` in which Patroni has put `recovery_conf`, and a standby without a stream never gets
 * a `follow`. Another file may name its upstream, so that is left alone. Patroni's `recovery.conf` is not replaced.
 */
async function writeRecoveryConfOnly(work: ManagedContext, major: number): Promise<boolean> {
  if (major < signalFilesSince || !(await isStandbyOnDisk(work.place.directory, major))) return false;
  const settings = settingsOfMajor(withoutUpstream(work.settings.recoveryConf), major);
  return write(work, upstreamPath(work), [ownHeader, ...linesOf(settings)]);
}

function withoutUpstream(settings: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(settings).filter(([name]) => !settingsOfUpstream.has(name.toLowerCase())));
}

function linesOf(settings: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(settings).map(([name, value]) => settingLine(name, value));
}

async function writeFiles(work: ManagedContext, plan: ServerPlan, major: number): Promise<boolean> {
  await writePgpass(work);
  const cleaned = await cleanAutoConf(work, settingsOfUpstream);
  const settings = standbySettings(work, plan, major, await againstInherited(work));
  const written = await write(work, standbyPath(work, major), [ownHeader, ...linesOf(settings)]);
  return cleaned || written;
}

/**
 * A server that somebody else started keeps libpq's variables until its next start. These words of `primary_conninfo`
 * cancel the ones that would replace the password or the upstream. libpq treats an empty value as given, but not set.
 */
async function againstInherited(work: ManagedContext): Promise<Readonly<Record<string, string>>> {
  const pid = await postmasterPid(work.place.directory);
  const variables = (pid === null ? null : await variablesOf(pid)) ?? {};
  const maySet = (name: string): boolean => name in variables || 'PGSERVICE' in variables;
  return {
    ...(maySet('PGPASSWORD') && passfileOf(work, replicationRole(work)) !== null ? { password: '' } : {}),
    ...(maySet('PGHOSTADDR') ? { hostaddr: '' } : {}),
    ...(maySet('PGTARGETSESSIONATTRS') ? { target_session_attrs: 'any' } : {}),
  };
}

/** Makes a primary of the directory, from the next start on. */
export function writePrimary(work: ManagedContext, major: number): Promise<void> {
  return work.alone(async () => {
    if (major >= signalFilesSince) await write(work, upstreamPath(work), [ownHeader]);
    await cleanAutoConf(work, settingsOfUpstream);
    await removeRecoverySignals(work.place.directory);
    await writeClosedFile(work, 'open');
  });
}

/** The connection string with which `role` reaches `source`. It never contains the password. */
export function conninfoOf(
  work: ManagedContext,
  source: Servers,
  role: Credentials,
  more: Readonly<Record<string, string | null>>,
): string {
  const words: Readonly<Record<string, string | null>> = {
    user: role.user,
    passfile: passfileOf(work, role),
    ...serverLists(source),
    ...sslOptions(role.ssl),
    ...livenessOptions,
    ...more,
  };
  return Object.entries(words)
    .flatMap(([keyword, value]) => (value === null ? [] : [conninfoWord(keyword, value)]))
    .join(' ');
}

/** The role that streams and copies. */
export function replicationRole({ settings }: Pick<ManagedContext, 'settings'>): Credentials {
  return settings.replication ?? settings.credentials;
}

const ownHeader = '# Written by slotkeeper; what is changed here is lost.';

function upstreamPath({ place }: ManagedContext): string {
  return join(place.configDir, storedFiles.upstream.name);
}

function standbyPath(work: ManagedContext, major: number): string {
  return major >= signalFilesSince ? upstreamPath(work) : join(work.place.directory.root, recoveryConf);
}

export function standbySettings(
  work: ManagedContext,
  plan: ServerPlan,
  major: number,
  connectionDefaults: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const { settings } = work;
  const { upstream } = plan;
  const given = { ...(major < signalFilesSince ? ofRecovery(plan.parameters) : {}), ...settings.recoveryConf };
  // PostgreSQL does not start with several recovery targets, and a standby with one would stop there.
  const noTarget = major < signalFilesSince ? { standby_mode: 'on' } : noRecoveryTarget;
  const stream =
    upstream === null
      ? { primary_conninfo: '' }
      : {
          primary_conninfo: conninfoOf(work, upstream, replicationRole(work), {
            ...connectionDefaults,
            ...sendTimeout(major),
            application_name: settings.member,
            // As in Patroni. Without a slot, a standby in the list will do.
            ...(upstream.alternatives !== undefined && upstream.slot !== null
              ? { target_session_attrs: 'read-write' }
              : {}),
            // A running server cannot be given a service file.
            sslpassword: replicationRole(work).ssl.keyPassword ?? null,
            // For PostgreSQL's own slot synchronisation, which connects to this database. Streaming ignores it.
            dbname: settings.address.database,
          }),
        };
  const all = {
    ...withoutUpstream(given),
    ...noTarget,
    recovery_target_timeline: 'latest',
    ...stream,
    primary_slot_name: upstream?.slot ?? '',
  };
  const ofMajor = Object.entries(settingsOfMajor(all, major));
  // `recovery.conf` takes no empty values.
  return Object.fromEntries(ofMajor.filter(([, value]) => major >= signalFilesSince || value !== ''));
}

export const noRecoveryTarget = {
  recovery_target: '',
  recovery_target_lsn: '',
  recovery_target_name: '',
  recovery_target_time: '',
  recovery_target_xid: '',
} as const;

function ofRecovery(parameters: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(parameters).filter(([name]) => isOfRecovery(name)));
}

async function write(work: ManagedContext, path: string, lines: readonly string[]): Promise<boolean> {
  const text = `${lines.join('\n')}\n`;
  if ((await textOf(path)) === text) return false;
  await replaceFile(path, text, await ownershipOf(work.place.directory));
  return true;
}
