import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { alteredByAgent } from '../../../manage/postgres/conf/altered-settings.ts';
import { isGeneratedConf } from '../../../manage/postgres/conf/member-conf.ts';
import { settingOf } from '../../../manage/postgres/conf/setting-at-start.ts';
import { settingIn, settingsOfUpstream, withoutSettings } from '../../../postgres/conf/conf-text.ts';
import { unpinAllSettings } from '../../../postgres/conf/pinned-settings.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { replaceFile, textOf } from '../../../postgres/files/durable-file.ts';

const ruleFiles = { hba_file: 'pg_hba.conf', ident_file: 'pg_ident.conf' } as const;

/**
 * Removes from restored data the settings that were generated for the member it was taken from. The operator's settings
 * stay, and so do files outside the data directory, which may belong to another server.
 */
export async function forgetMemberSettings(directory: DataDirectory): Promise<void> {
  const remove = async (file: string, names: Iterable<string>): Promise<void> => {
    const path = join(directory.root, file);
    const text = withoutSettings((await textOf(path)) ?? '', new Set(names));
    if (text !== null) await replaceFile(path, text, await ownershipOf(directory));
  };
  await unpinAllSettings(directory);
  await remove('postgresql.auto.conf', await alteredByAgent(directory));
  await remove(storedFiles.upstream.name, settingsOfUpstream);
  // A backup that was taken during a promotion or an upgrade would stay read-only.
  const closed = join(directory.root, storedFiles.closed.name);
  if (existsSync(closed)) await replaceFile(closed, '', await ownershipOf(directory));
  const ofLeader = ['synchronous_standby_names', 'restart_after_crash'];
  // A file system snapshot contains this file, too.
  await remove(storedFiles.memberConf.name, [...ofLeader, ...Object.keys(ruleFiles)]);
  // Patroni and slotkeeper 0.1.0 have these settings in the main file.
  const main = (await textOf(join(directory.root, 'postgresql.conf'))) ?? '';
  if (isGeneratedConf(main)) await remove('postgresql.conf', [...ofLeader, ...(await originalsRules(directory, main))]);
}

/**
 * The settings that name the original of a file in this copy. Any other path stays: the `pg_hba.conf` here may then be
 * an unused one from initdb that admits everybody.
 */
async function originalsRules(directory: DataDirectory, conf: string): Promise<readonly string[]> {
  const settings: string[] = [];
  for (const [setting, name] of Object.entries(ruleFiles)) {
    const path = settingIn(conf, setting) ?? '';
    const copy = await textOf(join(directory.root, name));
    if (copy === null || basename(path) !== name) continue;
    // On another host the original is missing. The files of initdb begin with a title, and generated ones do not.
    if (existsSync(path) ? isInDataDirectory(path) : !copy.startsWith('# PostgreSQL ')) settings.push(setting);
  }
  return settings;
}

function isInDataDirectory(path: string): boolean {
  return existsSync(join(dirname(path), 'PG_VERSION'));
}

/** Warnings about the remaining settings that depend on the original's standbys or directory. */
export async function inheritedSettings(work: ManagedContext, signal: AbortSignal): Promise<readonly string[]> {
  const warnings: string[] = [];
  const waiting = { synchronous_standby_names: 'Commits', synchronized_standby_slots: 'Consumers of failover slots' };
  for (const [name, who] of Object.entries(waiting)) {
    // Older servers do not have the second setting.
    const value = await settingOf(work, name, signal).catch(() => '');
    if (value !== '')
      warnings.push(`${name} is '${value}'. ${who} will wait until those standbys exist or you reset it.`);
  }
  const hba = await settingOf(work, 'hba_file', signal).catch(() => null);
  if (hba === null) return warnings;
  if (!existsSync(hba)) warnings.push(`hba_file is '${hba}', which does not exist. The server will not start.`);
  else if (isInDataDirectory(hba) && (await realpath(dirname(hba))) !== (await realpath(work.place.directory.root)))
    warnings.push(`hba_file is '${hba}', which is in another server's data directory.`);
  return warnings;
}
