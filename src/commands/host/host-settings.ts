// Reading and changing the settings of the local server, whether it runs or not.

import { join } from 'node:path';
import { configuredValues } from '../../manage/postgres/conf/configured-values.ts';
import { lastStartOptions } from '../../manage/postgres/conf/layout.ts';
import { configOptions } from '../../manage/postgres/conf/server-conf.ts';
import { noRecoveryTarget } from '../../manage/postgres/conf/upstream-conf.ts';
import { settingLine } from '../../postgres/conf/conf-text.ts';
import { ownershipOf } from '../../postgres/files/data-directory.ts';
import { replaceFile, textOf } from '../../postgres/files/durable-file.ts';
import type { Host } from './host-command.ts';

const names = ['primary_conninfo', 'primary_slot_name', 'cluster_name', 'restore_command', 'port'] as const;

export type Configured = Readonly<Record<(typeof names)[number], string>>;

/** The values that the next start would have. Throws if PostgreSQL rejects the configuration. */
export async function configured(host: Host): Promise<Configured> {
  return Object.fromEntries(await valuesOf(host, names)) as Configured;
}

async function valuesOf({ work, stop }: Host, wanted: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const options = (await lastStartOptions(work.place.directory.root)) ?? configOptions(work);
  return configuredValues(work, options, wanted, stop);
}

/** A primary ignores a recovery target that is left from a restore. A standby would stop there, and may promote itself. */
export async function removeRecoveryTarget(host: Host): Promise<void> {
  const ofStandby = Object.entries({ ...noRecoveryTarget, recovery_target_timeline: 'latest' });
  const values = await valuesOf(
    host,
    ofStandby.map(([name]) => name),
  );
  const changes = ofStandby.filter(([name, value]) => values.get(name) !== value);
  if (changes.length > 0) await writeSettings(host, Object.fromEntries(changes));
}

/** Not by `ALTER SYSTEM`, which needs a running server, and may write a password into its log. */
export async function writeSettings({ work }: Host, settings: Readonly<Record<string, string>>): Promise<void> {
  const { directory } = work.place;
  const path = join(directory.root, 'postgresql.auto.conf');
  const before = (await textOf(path)) ?? '';
  const after = withSettings(before, settings);
  if (after !== before) await replaceFile(path, after, await ownershipOf(directory));
}

/** `postgresql.auto.conf` with one line for each of these settings, in the place of its first old one. */
export function withSettings(autoConf: string, settings: Readonly<Record<string, string>>): string {
  let lines = autoConf === '' ? [] : autoConf.replace(/\n$/, '').split('\n');
  for (const [name, value] of Object.entries(settings)) {
    const isOld = (line: string): boolean => /^\s*([\w.]+)/.exec(line)?.[1]?.toLowerCase() === name;
    const first = lines.findIndex(isOld);
    const others = lines.filter((line) => !isOld(line));
    lines = others.toSpliced(first === -1 ? others.length : first, 0, settingLine(name, value));
  }
  return `${lines.join('\n')}\n`;
}
