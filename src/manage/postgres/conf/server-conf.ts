import { link, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { equal } from '../../../base/equal.ts';
import type { ServerPlan } from '../../../domain/managed.ts';
import { defaultsOfMajor } from '../../../domain/standby-minimums.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import {
  isOfRecovery,
  settingLine,
  settingsIn,
  settingsOfMajor,
  settingsOfSafety,
  withoutSettings,
} from '../../../postgres/conf/conf-text.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ownershipOf } from '../../../postgres/files/data-directory.ts';
import { replaceFile, syncDirectory, textOf, writeSynced } from '../../../postgres/files/durable-file.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { signalFilesSince } from '../../../postgres/files/recovery-signal.ts';
import { acceptedSettings } from './accepted-settings.ts';
import { authenticationDefaults, carryAuthentication } from './authentication.ts';
import { writeClosedFile } from './closed-file.ts';
import { acceptsFile } from './configured-values.ts';
import { memberConfHeader, memberSettings } from './member-conf.ts';
import { usableParameters } from './start-check.ts';

const mainName = 'postgresql.conf';
const baseName = storedFiles.baseConf.name;
const hbaName = 'pg_hba.conf';
const identName = 'pg_ident.conf';
const ownHeader =
  '# Written by slotkeeper; what is changed here is lost. See postgresql.parameters in its configuration.';

export interface WrittenConf {
  /** Whether a file was changed, so that a running server has to reload. */
  readonly changed: boolean;
  /** Which settings were not applied, and why; null = all were. Never contains a value. */
  readonly objection: string | null;
}

/**
 * Writes `postgresql.conf`, `pg_hba.conf` and `pg_ident.conf` as planned, each only where it differs. What was in
 * `postgresql.conf` before slotkeeper came goes to `postgresql.base.conf`, which the new one includes. An invalid setting
 * keeps its former value: an error in the cluster configuration must not stop all servers.
 */
export function writeServerConf(
  work: ManagedContext,
  plan: ServerPlan,
  major: number,
  signal: AbortSignal,
): Promise<WrittenConf> {
  return work.alone(() => writeFiles(work, plan, major, signal));
}

async function writeFiles(
  work: ManagedContext,
  planned: ServerPlan,
  major: number,
  signal: AbortSignal,
): Promise<WrittenConf> {
  const { configDir } = work.place;
  if ((await textOf(join(configDir, mainName)))?.startsWith(ownHeader) !== true)
    await carryAuthentication(work, planned, await originalLines(work), signal);
  await keepOriginal(work);
  const write = async (name: string, text: string): Promise<boolean> => {
    const path = join(configDir, name);
    if ((await textOf(path)) === text) return false;
    await replaceFile(path, text, await ownershipOf(work.place.directory));
    return true;
  };
  if (!(await exists(join(configDir, storedFiles.closed.name)))) await writeClosedFile(work, 'open');
  // PostgreSQL logs a missing include file at every reload, and a primary that was taken over has never had an upstream.
  if (major >= signalFilesSince && !(await exists(join(configDir, storedFiles.upstream.name))))
    await write(storedFiles.upstream.name, '');
  const changes: boolean[] = [];
  const { hba, ident } = planned;
  if (hba !== null) changes.push(await write(hbaName, fileOf(hba)));
  if (ident !== null) changes.push(await write(identName, fileOf(ident)));
  // The plan now stands for the file that a failed start has set aside.
  if (hba !== null) await rm(join(configDir, hbaName + storedFiles.rejectedVersion.name), { force: true });
  const found = await textOf(join(configDir, mainName));
  // The operator's original is included, so its settings are not former ones of slotkeeper.
  const present = found === null || found === (await textOf(join(configDir, baseName))) ? '' : found;
  const presentOfMember = present.includes(storedFiles.memberConf.name)
    ? await textOf(join(configDir, storedFiles.memberConf.name))
    : null;
  const former = settingsIn(`${present}\n${presentOfMember ?? ''}`);
  const usable = await usableParameters(work, planned.parameters, former, signal);
  const plan = { ...planned, parameters: usable.parameters };
  const wanted = wantedSettings(work, plan, major);
  const { settings, refused, isChecked } = equal(await confFiles(work, plan, wanted, major), {
    main: present,
    ofMember: presentOfMember,
  })
    ? { settings: wanted, refused: [], isChecked: true }
    : await acceptedSettings(former, wanted, async (draft) =>
        isAccepted(work, await serverConf(work, draft, major), signal),
      );
  const isEnforced = ([name]: readonly [string, string]): boolean =>
    name === 'synchronous_standby_names' ? plan.synchronousStandbyNames !== null : !isChecked && isOfRole(name);
  const taken = new Map([...[...settings].filter((one) => !isEnforced(one)), ...[...wanted].filter(isEnforced)]);
  const { main: text, ofMember } = await confFiles(work, plan, taken, major);
  // First, so that the synchronous standbys are never missing from both files.
  if (ofMember !== null) changes.push(await write(storedFiles.memberConf.name, ofMember));
  const isOthers = (name: string): boolean =>
    name === 'synchronous_standby_names' && plan.synchronousStandbyNames === null;
  const own = new Set([...settingsOfSafety].filter((name) => !isOthers(name)));
  changes.push(await write(mainName, text), await cleanAutoConf(work, own));
  const names = [...usable.refused, ...refused].join(', ');
  const invalid = names === '' ? null : `PostgreSQL ${major} rejects ${names}; the previous values stay in effect`;
  const objection = isChecked ? invalid : 'the changed parameters could not be validated and were not applied';
  return { changed: changes.includes(true), objection };
}

const ofRole = [
  'cluster_name',
  'hba_file',
  'hot_standby',
  'ident_file',
  'listen_addresses',
  'port',
  'restart_after_crash',
  'wal_level',
];

/** Settings that follow the plan even when nothing can be validated, because role and access depend on them. */
function isOfRole(name: string): boolean {
  return ofRole.includes(name) || isOfRecovery(name);
}

/** The options for starting the server: the path of its configuration, unless that is in the data directory. */
export function configOptions({
  place,
  isUnmanaged,
}: Pick<ManagedContext, 'place' | 'isUnmanaged'>): readonly string[] {
  if (isUnmanaged === true && place.otherConf !== null) return ['-c', `config_file=${place.otherConf}`];
  return place.configDir === place.directory.root ? [] : ['-c', `config_file=${join(place.configDir, mainName)}`];
}

export function wantedSettings(
  { place }: ManagedContext,
  plan: ServerPlan,
  major: number,
): ReadonlyMap<string, string> {
  const wanted = settingsOfMajor(
    {
      ...(plan.hba === null ? {} : { hba_file: join(place.configDir, hbaName) }),
      ...(plan.ident === null ? {} : { ident_file: join(place.configDir, identName) }),
      ...defaultsOfMajor(major),
      ...plan.parameters,
      ...(plan.synchronousStandbyNames === null ? {} : { synchronous_standby_names: plan.synchronousStandbyNames }),
    },
    major,
  );
  const known = Object.entries(wanted).filter(([name]) => major >= signalFilesSince || !isOfRecovery(name));
  return new Map(known.map(([name, value]) => [name.toLowerCase(), value]));
}

/** The texts of `postgresql.conf` and of the member's own file; null = the latter is not needed. */
async function confFiles(
  work: ManagedContext,
  plan: ServerPlan,
  values: ReadonlyMap<string, string>,
  major: number,
): Promise<{ readonly main: string; readonly ofMember: string | null }> {
  const own = memberSettings(work.place, plan, values);
  if (own.size === 0) return { main: await serverConf(work, values, major), ofMember: null };
  const shared = new Map([...values].filter(([name]) => !own.has(name)));
  return {
    main: await serverConf(work, shared, major, [`include_if_exists ${quoted(storedFiles.memberConf.name)}`]),
    ofMember: fileOf([memberConfHeader, ...sortedLines(own)]),
  };
}

function sortedLines(values: ReadonlyMap<string, string>): readonly string[] {
  return [...values].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, value]) => settingLine(name, value));
}

export async function serverConf(
  work: ManagedContext,
  values: ReadonlyMap<string, string>,
  major: number,
  includes: readonly string[] = [],
): Promise<string> {
  return fileOf([
    ownHeader,
    ...(await authenticationDefaults(work)),
    `include ${quoted(work.settings.customConf ?? baseName)}`,
    ...((await exists(join(work.place.configDir, storedFiles.authentication.name)))
      ? [`include_if_exists ${quoted(storedFiles.authentication.name)}`]
      : []),
    ...sortedLines(values),
    ...includes,
    ...(major >= signalFilesSince ? [`include_if_exists ${quoted(storedFiles.upstream.name)}`] : []),
    `include_if_exists ${quoted(storedFiles.closed.name)}`,
  ]);
}

/** PostgreSQL itself checks the text, in a temporary file. */
async function isAccepted(work: ManagedContext, text: string, signal: AbortSignal): Promise<boolean> {
  const draft = join(work.place.configDir, storedFiles.settingsDraft.name);
  try {
    await writeSynced(draft, text, await ownershipOf(work.place.directory));
    return await acceptsFile(work, draft, signal);
  } finally {
    await rm(draft, { force: true });
  }
}

/** Lines that include the operator's configuration, before `keepOriginal` has run. */
async function originalLines({ settings, place }: ManagedContext): Promise<readonly string[]> {
  if (settings.customConf !== null) return [`include ${quoted(settings.customConf)}`];
  for (const name of [baseName, mainName])
    if (await exists(join(place.configDir, name))) return [`include ${quoted(name)}`];
  return place.otherConf === null ? [] : reading(place.otherConf);
}

async function keepOriginal({ settings, place }: ManagedContext): Promise<void> {
  if (settings.customConf !== null) return;
  const base = join(place.configDir, baseName);
  if ((await textOf(base)) !== null) return;
  const main = join(place.configDir, mainName);
  const text = await textOf(main);
  if (text === null || text.startsWith(ownHeader)) {
    // There is no original to include. slotkeeper's own file must not include itself, because the server would not start.
    const former = place.otherConf === null ? '' : fileOf(await reading(place.otherConf));
    await replaceFile(base, former, await ownershipOf(place.directory));
  } else {
    // The server needs `postgresql.conf` until the new one is written. Not every user and file system can make the link.
    await link(main, base).catch(() => rename(main, base));
    await syncDirectory(place.configDir);
  }
}

/** Includes the former configuration. PostgreSQL looked for the other two files beside it, unless it names them itself. */
async function reading(otherConf: string): Promise<readonly string[]> {
  const files = { hba_file: join(dirname(otherConf), hbaName), ident_file: join(dirname(otherConf), identName) };
  const there = await Promise.all(Object.values(files).map((path) => textOf(path).then((text) => text !== null)));
  const lines = Object.entries(files).filter((_file, index) => there[index]);
  return [...lines.map(([name, path]) => settingLine(name, path)), `include ${quoted(otherConf)}`];
}

/**
 * Removes settings from `postgresql.auto.conf`, which overrides every other file. Not by ALTER SYSTEM: a standby may
 * need another upstream before it accepts connections. Resolves to whether any of these settings was there.
 */
export async function cleanAutoConf({ place }: ManagedContext, names: ReadonlySet<string>): Promise<boolean> {
  const path = join(place.directory.root, 'postgresql.auto.conf');
  const text = await textOf(path);
  const cleaned = text === null ? null : withoutSettings(text, names);
  if (cleaned === null) return false;
  await replaceFile(path, cleaned, await ownershipOf(place.directory));
  return true;
}

function fileOf(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`;
}

function quoted(path: string): string {
  return `'${path.replaceAll(/[\\']/g, '$&$&')}'`;
}
