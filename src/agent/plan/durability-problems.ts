import { missingMembersIn } from '../../cluster/roster.ts';
import { syncSays } from '../../cluster/sync.ts';
import { parseCommitRule } from '../../domain/commit-rule.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { clusterPostgresOf } from '../../manage/plan/cluster-postgres.ts';
import { isOverruled } from '../../manage/view/lead-memory.ts';
import { configOf, isUnconfirmed } from '../../turn/select.ts';
import { isBesidePatroni, siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { confirmationsOf, haveCommitsWaited } from '../view/commit-waits.ts';

/**
 * Commits that cannot be confirmed, and settings that may lose acknowledged commits or damage the data. The last only with
 * `ha: manage`, where the configuration shows whether they are intended.
 */
export function durabilityProblems(view: View, look: ServerLook): readonly Problem[] {
  if (isBesidePatroni(view)) return [...unconfirmedProblems(view, look), ...weakCommitProblems(view, look)];
  if (view.self.ha !== 'manage') return unconfirmedProblems(view, look);
  const { settings } = look;
  const problems: Problem[] = [];
  const config = configOf(view);
  const configured =
    config === null ? { ...view.self.managed?.parameters } : clusterPostgresOf(view, config).parameters;
  const switchedOff = (name: 'fsync' | 'full_page_writes', consequence: string): void => {
    // The configuration asks for it, as for a test cluster. Only other changes are reported.
    if (configured[name] === 'off') return;
    problems.push({
      code: name,
      severity: 'error',
      what: `${name} is off: ${consequence}`,
      fix: hints[name](siteOf(view)),
    });
  };
  if (!settings.fsync) switchedOff('fsync', 'an operating system crash may silently corrupt the data');
  if (!settings.fullPageWrites)
    switchedOff('full_page_writes', 'an operating system crash may leave partially written pages');
  const isOwnList =
    config?.lead.synchronousMode !== false || view.memory.lead.configured.plan?.synchronousStandbyNames != null;
  // The agent changes its own list within seconds, and `managedProblems` explains a list without any standby.
  const isExplained = isOwnList && (!haveCommitsWaited(view) || (isLongAlone(view) && isStrict(view)));
  return [
    ...problems,
    ...weakCommitProblems(view, look),
    ...managedProblems(view, look),
    ...(isExplained ? [] : unconfirmedProblems(view, look)),
    ...(isOwnList ? [] : ignoredListProblems(view, look)),
  ];
}

/** Elections know only the key `sync`. A single standby has every confirmed commit, but one of several need not. */
function ignoredListProblems({ consul }: View, { role, settings }: ServerLook): readonly Problem[] {
  const { synchronousStandbyNames: setting } = settings;
  if (role !== 'primary' || setting.trim() === '') return [];
  const missing = consul.keys === null ? [] : missingMembersIn(consul.keys).map(({ name }) => name);
  const members = [...(consul.keys?.members.keys() ?? []), ...missing].map((name) => name.toLowerCase());
  if (members.length < 3) return [];
  const { names } = parseCommitRule(setting);
  // A list of other receivers, such as a backup tool, promises nothing about the members.
  if (names.length > 0 && !names.some((name) => members.includes(name.toLowerCase()))) return [];
  return [
    {
      code: 'synchronous_standby_names',
      subject: 'ignored',
      severity: 'warning',
      what: `synchronous_standby_names is '${setting}', but synchronous_mode is off, so a failover may promote a standby that lacks acknowledged commits`,
      fix: hints.synchronous_standby_names.ignored,
    },
  ];
}

/** Commits do not complete, by what the server shows (S2.30). */
function unconfirmedProblems(view: View, look: ServerLook): readonly Problem[] {
  const { synchronousStandbyNames: setting, synchronousCommit } = look.settings;
  const { required, confirming, standbys } = confirmationsOf(look);
  if (standbys >= required && !haveCommitsWaited(view)) return [];
  const which =
    synchronousCommit === 'off' || synchronousCommit === 'local' ? 'every synchronous commit' : 'every commit';
  const consequence = confirming < required ? `${which} waits` : 'a logical consumer confirms commits instead';
  const found =
    standbys >= required
      ? 'its standbys are connected but do not confirm: commits wait'
      : `${standbys} of ${required} standbys confirm: ${consequence}`;
  return [
    {
      code: 'no_synchronous_standby',
      severity: 'warning',
      what: `synchronous_standby_names is '${setting}', and ${found}`,
      fix: hints.no_synchronous_standby.ownList,
    },
  ];
}

function isStrict(view: View): boolean {
  return configOf(view)?.lead.synchronousModeStrict === true;
}

/** Synchronous mode, slotkeeper's or Patroni's, promises what this setting defeats. */
function weakCommitProblems(view: View, { settings: { synchronousCommit } }: ServerLook): readonly Problem[] {
  const isWeak = synchronousCommit !== null && !['on', 'remote_apply'].includes(synchronousCommit);
  if (!isWeak || configOf(view)?.lead.synchronousMode !== true) return [];
  return [
    {
      code: 'synchronous_commit',
      severity: 'error',
      what: `synchronous_commit is ${synchronousCommit} for the whole server: commits are acknowledged before a synchronous standby has them on disk, and a failover may lose them`,
      fix: hints.synchronous_commit(siteOf(view)),
    },
  ];
}

function managedProblems(view: View, look: ServerLook): readonly Problem[] {
  const { settings } = look;
  const { plan, atMs, isSeen, pendingRestart } = view.memory.lead.configured;
  const problems: Problem[] = [];
  const isTried = !isSeen && !isUnconfirmed(view, 'settings') && !view.running.has('settings');
  if (plan !== null && isTried && (view.local.lookedAtMs ?? 0) > atMs && isOverruled(look, plan)) {
    problems.push({
      code: 'synchronous_standby_names',
      severity: 'error',
      what: `synchronous_standby_names is '${settings.synchronousStandbyNames}', so no standby is listed as synchronous; a command-line option must be overriding slotkeeper's value`,
      fix: hints.synchronous_standby_names.overridden,
    });
  }
  if (isLongAlone(view)) {
    const consequence = isStrict(view)
      ? 'every commit waits for one'
      : 'commits are acknowledged without one, and no standby may take over until there is one';
    const nameless = [...(view.consul.keys?.members.keys() ?? [])].filter((name) => !isApplicationName(name));
    problems.push({
      code: 'no_synchronous_standby',
      severity: 'warning',
      what: `synchronous mode is on, and no standby is synchronous: ${consequence}`,
      fix:
        nameless.length === 0
          ? hints.no_synchronous_standby.managed
          : hints.no_synchronous_standby.names(siteOf(view), nameless.join(', ')),
    });
  }
  const config = configOf(view);
  const isRewound = config !== null && clusterPostgresOf(view, config).usePgRewind;
  if (!settings.logsHints && isRewound && !pendingRestart.has('wal_log_hints')) {
    problems.push({
      code: 'not_rewindable',
      severity: 'warning',
      what: 'pg_rewind cannot rewind this server after a failover, because data checksums and wal_log_hints are both off',
      fix: hints.not_rewindable(siteOf(view)),
    });
  }
  return problems;
}

/** Longer than a standby needs to become synchronous. */
const aloneAfterMs = 10_000;

function isLongAlone({ consul, self, config, memory: { lead }, nowMs }: View): boolean {
  const isAlone = config?.lead.synchronousMode === true && syncSays(consul.keys, { leader: self.name, standbys: [] });
  return isAlone && nowMs - lead.configured.atMs >= aloneAfterMs;
}

/** PostgreSQL truncates longer names and replaces other characters, so commits could never wait for such a standby. */
function isApplicationName(name: string): boolean {
  return /^[ -~]{1,63}$/.test(name);
}
