import { basename } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { isOfRecovery, settingLine } from '../../../postgres/conf/conf-text.ts';
import type { FileSetting } from '../../../postgres/sql/upgrade-facts.ts';

/** Settings for the files of the new cluster. Those of ALTER SYSTEM are separate, because they override the others. */
export interface CarriedSettings {
  readonly main: ReadonlyMap<string, string>;
  /** Kept apart from the operator's, so that the agent's next `postgresql.conf` replaces them. */
  readonly generated: ReadonlyMap<string, string>;
  readonly auto: ReadonlyMap<string, string>;
}

/** Paths of the old cluster, and settings that the agent writes for a server with standbys, and will write again. */
const notCarried: ReadonlySet<string> = new Set([
  'config_file',
  'data_directory',
  'external_pid_file',
  'hba_file',
  'ident_file',
  'pg_failover_slots.standby_slot_names',
  'restart_after_crash',
  'stats_temp_directory',
  'synchronized_standby_slots',
  'synchronous_standby_names',
]);

/** The settings in the old server's files that are also valid for the new one. `refused`: settings that the new version does not accept. */
export function carriedSettings(settings: readonly FileSetting[], refused: ReadonlySet<string>): CarriedSettings {
  const main = new Map<string, string>();
  const generated = new Map<string, string>();
  const auto = new Map<string, string>();
  for (const { name: given, value, file, isGenerated = false } of settings) {
    const name = given.toLowerCase();
    const isOurs = basename(file) === storedFiles.closed.name || isOfRecovery(name) || notCarried.has(name);
    if (isOurs || refused.has(name)) continue;
    (basename(file) === 'postgresql.auto.conf' ? auto : isGenerated ? generated : main).set(name, value);
  }
  return { main, generated, auto };
}

export function settingsText(settings: ReadonlyMap<string, string>): string {
  return [...settings].map(([name, value]) => `${settingLine(name, value)}\n`).join('');
}
