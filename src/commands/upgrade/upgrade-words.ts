import { listed } from '../../base/listed.ts';
import { shellWord } from '../../base/quote.ts';
import type { AgentConfig } from '../../config/agent.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { UsageError } from '../failure.ts';
import { upgradeTargets } from './postgres/findings.ts';
import type { UpgradeNote } from './postgres/upgrade-note.ts';

/** What `--to` says. */
export function askedMajor(text: string): number {
  const major = upgradeTargets.find((target) => String(target) === text);
  if (major !== undefined) return major;
  throw new UsageError(`--to is ${JSON.stringify(text)}; allowed: ${listed(upgradeTargets.map(String), 'or')}`);
}

/** Beside the old data, with the new version in the same part of the path: `/var/lib/postgresql/18/main`. */
export function newDataDir(old: string, major: number): string {
  const parts = old.replace(/\/+$/, '').split('/');
  const at = parts.findLastIndex((part) => /^\d\d$/.test(part));
  return at < 0 ? `${parts.join('/')}-${major}` : parts.with(at, String(major)).join('/');
}

/** Settings that the new version does not take. */
export function checkLines(refused: readonly string[]): readonly string[] {
  return refused.length === 0 ? [] : [`WARNING: the new version rejects these settings: ${refused.join(', ')}`];
}

/** From this version on pg_upgrade keeps most statistics. */
const statisticsSince = 18;

/** What a person still has to do once the new server runs. */
export function nextSteps(
  config: AgentConfig,
  { old, new: made }: UpgradeNote,
  major: number,
  keys: ClusterKeys,
): readonly string[] {
  const others = [...keys.members.keys()].filter((name) => name !== config.name).sort();
  const hasConfigDir = config.managed?.postgresql.configDir != null;
  const settings = [
    `       data_dir: ${made.dataDir}`,
    `       bin_dir: ${made.binDir}`,
    ...(hasConfigDir ? ['       and remove config_dir'] : []),
  ];
  return [
    '',
    'Success: the new server accepts writes. Next steps:',
    "  1. In the agent's file, under postgresql:",
    ...settings,
    '  2. systemctl start slotkeeper',
    '  3. slotkeeper resume',
    `  4. On each standby${others.length === 0 ? '' : ` (${others.join(', ')})`}: the same two settings, then systemctl restart slotkeeper. It copies the leader.`,
    `  5. ${shellWord(made.binDir)}/vacuumdb --all --analyze-in-stages${major < statisticsSince ? '' : ' --missing-stats-only'}`,
    '  6. Take a new backup: older ones are for the old version.',
    `The old data is in ${old.dataDir}. While it exists, slotkeeper upgrade --undo reverts to it, without anything written from now on.`,
  ];
}
