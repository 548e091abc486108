import { isTaggedOut } from '../../cluster/candidates.ts';
import { isPausedIn, timesIn } from '../../cluster/config.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { versionNumberOf } from '../../domain/version.ts';
import { readSeconds, restartLimitMs } from '../../report/rest/restart.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { takeRestartsBack } from '../maintenance/flush.ts';
import { handOver } from '../handover/handover.ts';
import { askEach, chooseMembers, meant, type ChosenMember, type RoleWord } from '../members/members.ts';
import { withNamedMembers, type NamedMembers } from '../members/named-members.ts';
import { restartOrder, restartWarning } from './restart-order.ts';
import { runRestarts } from './restart-sequence.ts';
import { scheduledTime } from '../arguments/scheduled-time.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface RestartOptions extends NamedMembers {
  readonly role: RoleWord;
  /** Only one of them. */
  readonly any: boolean;
  readonly scheduled: string | null;
  /** Only where PostgreSQL is older than this. */
  readonly pgVersion: string | null;
  /** Only where a restart is pending. */
  readonly pending: boolean;
  /** Switch over before the leader is restarted. */
  readonly rolling?: boolean;
  /** That switchover does not wait for slots that are not ready. */
  readonly unreadySlots?: boolean;
  /** Seconds, or a time with a unit. */
  readonly timeout: string | null;
  readonly force: boolean;
}

/** The time for the request and its answer, on top of the restart itself. */
const replyMs = 10_000;
/** How long a restarted standby may take to be back in service, unless `--timeout` is given. */
const readySeconds = 120;

/** `slotkeeper restart`: restarts PostgreSQL on members, one after the other, or at a later time. */
export function restart(options: RestartOptions, terminal: Terminal): Promise<ExitCode> {
  const { pgVersion, timeout, pending, force, rolling = false, unreadySlots = false } = options;
  const schedule = scheduledTime(options.scheduled);
  if (pgVersion !== null && versionNumberOf(pgVersion) === null)
    throw new UsageError(`--pg-version takes a version such as 15.3, not "${pgVersion}"`);
  if (timeout !== null && readSeconds(timeout) === null && rolling)
    throw new UsageError(`--timeout takes a positive time such as 60s, not "${timeout}"`);
  if (rolling && (schedule !== null || options.any))
    throw new UsageError('--rolling cannot be combined with --scheduled or --any');
  if (unreadySlots && !rolling) throw new UsageError('--unready-slots requires --rolling');
  const body = {
    ...(pending ? { restart_pending: true } : {}),
    ...(pgVersion === null ? {} : { postgres_version: pgVersion }),
    ...(timeout === null ? {} : { timeout }),
    ...(schedule === null ? {} : { schedule }),
  };
  return withNamedMembers(options, terminal, async (reading, names) => {
    // A member answers when its server is up again, or when it has not come up in time. One that hangs never does.
    const doneMs = restartLimitMs(readSeconds(timeout) ?? timesIn(reading.keys).startWait) + replyMs;
    const all = chooseMembers(reading.keys, names, options.role);
    warnOfRejectedSettings(all, terminal);
    // Which restarts will be pending at a later time is not known now.
    const chosen = pending && schedule === null ? all.filter(({ member }) => member.pendingRestart) : all;
    const members = options.any ? chosen.slice(0, 1) : chosen;
    if (members.length === 0) {
      terminal.out('No member has a pending restart');
      return exitCodes.ok;
    }
    const due = members.filter((member) => isOlder(member, pgVersion));
    const leader = leaderName(reading.keys);
    const steps = restartOrder(due, leader, rolling ? 'rolling' : 'in_place');
    if (steps.some(({ kind }) => kind === 'switchover')) expectSuccessor(reading.keys);
    else if (rolling && steps.some(({ name }) => name === leader))
      terminal.out(
        'The primary is restarted without a switchover, because only that lowers max_connections or a similar limit.',
      );
    const warning = restartWarning(reading.keys, steps);
    if (warning !== null) terminal.err(`Warning: ${warning}`);
    const action = schedule === null ? 'restart' : `schedule a restart at ${schedule} of`;
    if (!(await meant(reading, members, { action, force }, terminal))) return exitCodes.failure;
    if (force && schedule !== null) {
      // The new time takes the place of one that is scheduled already.
      const scheduled = members.filter(({ member }) => member.scheduledRestart !== null);
      await takeRestartsBack(reading, scheduled, { ...terminal, out: () => undefined });
    }
    const ask = (asked: readonly ChosenMember[]): Promise<ExitCode> =>
      askEach(
        reading,
        asked,
        {
          action: 'restart',
          request: () => ({ method: 'POST', path: '/restart', body, timeoutMs: doneMs }),
          success: ({ status }, name) => {
            if (status === 200) return `Success: restart on member ${name}`;
            if (status === 202) return `Success: restart scheduled on member ${name}`;
            return status === 409 ? `Failed: another restart is already scheduled on member ${name}` : null;
          },
        },
        terminal,
      );
    if (schedule !== null || (members.length === 1 && !rolling)) return ask(members);
    // These members refuse, which fails the command as in patronictl but is no reason to stop.
    const ofNewer = rolling ? exitCodes.ok : await ask(members.filter((member) => !due.includes(member)));
    const handover = {
      scope: reading.access.scope,
      candidate: null,
      site: null,
      unreadySlots,
      wait: true,
      force: true,
    };
    const result = await runRestarts(
      {
        reading,
        terminal,
        acceptsUnreadySlots: unreadySlots,
        waitMs: (readSeconds(timeout) ?? readySeconds) * 1_000,
        restart: (member) => ask([member]),
        switchOver: (from) => handOver('switchover', { ...options, ...handover, leader: from }, terminal),
      },
      steps,
    );
    return result === exitCodes.ok ? ofNewer : result;
  });
}

function warnOfRejectedSettings(members: readonly ChosenMember[], terminal: Terminal): void {
  const failed = members.filter(({ member }) => member.extras?.problems.includes('configuration_failed') === true);
  if (failed.length === 0) return;
  terminal.err(
    `Warning: configuration_failed is reported by ${failed.map(({ name }) => name).join(', ')}: ` +
      'a restart does not apply rejected settings. Run slotkeeper status for details.',
  );
}

/** A member whose version is unknown decides for itself. */
function isOlder({ member }: ChosenMember, pgVersion: string | null): boolean {
  return (member.extras?.serverVersionNum ?? 0) < (versionNumberOf(pgVersion ?? '') ?? Infinity);
}

/** Refuses, before anything is restarted, a switchover that waiting cannot make possible. */
function expectSuccessor(keys: ClusterKeys): void {
  const leader = leaderName(keys);
  if (isPausedIn(keys))
    throw new Error('--rolling does not switch over in a paused cluster: run slotkeeper resume first');
  if (leader === null) throw new Error('--rolling needs a leader, and the cluster has none');
  if (![...keys.members].some(([name, { value }]) => name !== leader && value !== null && !isTaggedOut(value.tags)))
    throw new Error(`no member can take over from ${leader}: omit --rolling to restart it in place`);
}
