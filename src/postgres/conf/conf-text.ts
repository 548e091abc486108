import { signalFilesSince } from '../files/recovery-signal.ts';

/** A line of `postgresql.conf` or `recovery.conf`: a quoted value may be of any type. */
export function settingLine(name: string, value: string): string {
  return `${name} = '${value.replaceAll(/[\\']/g, '$&$&')}'`;
}

/** The value in a line that `settingLine` wrote; null = there is no line for the setting. */
export function settingIn(text: string, name: string): string | null {
  return settingsIn(text).get(name) ?? null;
}

/** All settings in lines that `settingLine` or Patroni wrote, by name in lower case. */
export function settingsIn(text: string): ReadonlyMap<string, string> {
  const lines = [...text.matchAll(/^([\w.]+) = '(.*)'$/gm)];
  return new Map(lines.map(([, name = '', value = '']) => [name.toLowerCase(), value.replaceAll(/([\\'])\1/g, '$1')]));
}

/** A keyword of a libpq connection string with its value. */
export function conninfoWord(keyword: string, value: string): string {
  return `${keyword}='${value.replaceAll(/[\\']/g, '\\$&')}'`;
}

/** Settings that were in `recovery.conf` before PostgreSQL 12 and are in no other file there. */
const ofRecovery: ReadonlySet<string> = new Set([
  'archive_cleanup_command',
  'primary_conninfo',
  'primary_slot_name',
  'promote_trigger_file',
  'recovery_end_command',
  'recovery_min_apply_delay',
  'recovery_target',
  'recovery_target_action',
  'recovery_target_inclusive',
  'recovery_target_lsn',
  'recovery_target_name',
  'recovery_target_time',
  'recovery_target_timeline',
  'recovery_target_xid',
  'restore_command',
  'standby_mode',
  'trigger_file',
]);

export function isOfRecovery(name: string): boolean {
  return ofRecovery.has(name.toLowerCase());
}

/** The settings with the names that this major uses. Those that it does not have any more, or not yet, are left out. */
export function settingsOfMajor(
  settings: Readonly<Record<string, string>>,
  major: number,
): Readonly<Record<string, string>> {
  const entries = Object.entries(settings).flatMap(([name, value]): readonly (readonly [string, string])[] => {
    switch (name.toLowerCase()) {
      case 'wal_keep_segments':
        if (major < 13) return [[name, value]];
        return has(settings, 'wal_keep_size') ? [] : [['wal_keep_size', keepSizeOf(value) ?? value]];
      case 'wal_keep_size':
        if (major >= 13) return [[name, value]];
        return has(settings, 'wal_keep_segments') ? [] : [['wal_keep_segments', keepSegmentsOf(value) ?? value]];
      case 'wal_sender_shutdown_timeout':
        return major >= 19 ? [[name, value]] : [];
      case 'standby_mode':
        return major < signalFilesSince ? [[name, value]] : [];
      case 'trigger_file':
      case 'promote_trigger_file':
        if (major >= 16) return [];
        return [[major < signalFilesSince ? 'trigger_file' : 'promote_trigger_file', value]];
      default:
        return [[name, value]];
    }
  });
  return Object.fromEntries(entries);
}

function has(settings: Readonly<Record<string, string>>, wanted: string): boolean {
  return Object.keys(settings).some((name) => name.toLowerCase() === wanted);
}

/** Segments of the usual 16 MiB. */
function keepSizeOf(segments: string): string | null {
  return /^\d+$/.test(segments.trim()) ? `${Number(segments) * 16}MB` : null;
}

const megabytesOf: Readonly<Record<string, number>> = { B: 2 ** -20, kB: 2 ** -10, MB: 1, GB: 2 ** 10, TB: 2 ** 20 };

/** Without a unit these are megabytes. */
function keepSegmentsOf(size: string): string | null {
  const [, number = '', unit = 'MB'] = /^(\d+(?:\.\d+)?)\s*([kMGT]?B)?$/.exec(size.trim()) ?? [];
  return number === '' ? null : String(Math.ceil((Number(number) * (megabytesOf[unit] ?? 1)) / 16));
}

/**
 * The text of `postgresql.auto.conf` without these settings; null = it has none of them. PostgreSQL writes each on a line of
 * its own, in lower case.
 */
export function withoutSettings(autoConf: string, names: ReadonlySet<string>): string | null {
  const lines = autoConf.split('\n');
  const left = lines.filter((line) => !names.has((/^\s*([\w.]+)/.exec(line)?.[1] ?? '').toLowerCase()));
  return left.length === lines.length ? null : left.join('\n');
}

/** Settings that only slotkeeper may set on a standby. Set anywhere else, they would make it follow another server. */
export const settingsOfUpstream: ReadonlySet<string> = new Set(
  [...ofRecovery].filter((name) => name.startsWith('primary_') || name.startsWith('recovery_target')),
);

/**
 * Settings that protect acknowledged commits in a failover, and let former primaries rejoin: slotkeeper's value always
 * applies. ALTER SYSTEM may override other settings, such as a `max_connections` that clients rely on.
 */
export const settingsOfSafety: ReadonlySet<string> = new Set([
  'synchronous_standby_names',
  'wal_level',
  'wal_log_hints',
  'hot_standby',
  'wal_sender_shutdown_timeout',
]);
