import { timesIn } from '../cluster/config.ts';
import { versionNumberOf } from '../domain/version.ts';
import { readSeconds, restartLimitMs } from '../report/rest/restart.ts';
import { exitCodes, type ExitCode } from './exit-code.ts';
import { UsageError } from './failure.ts';
import { takeRestartsBack } from './flush.ts';
import { askEach, chooseMembers, meant, type RoleWord } from './members.ts';
import { withNamedMembers, type NamedMembers } from './named-members.ts';
import { scheduledTime } from './scheduled-time.ts';
import type { Terminal } from './terminal.ts';

export interface RestartOptions extends NamedMembers {
  readonly role: RoleWord;
  /** Only one of them. */
  readonly any: boolean;
  readonly scheduled: string | null;
  /** Only where PostgreSQL is older than this. */
  readonly pgVersion: string | null;
  /** Only where a restart is pending. */
  readonly pending: boolean;
  /** Seconds, or a time with a unit. */
  readonly timeout: string | null;
  readonly force: boolean;
}

/** The time for the request and its answer, on top of the restart itself. */
const replyMs = 10_000;

/** `slotkeeper restart`: restarts PostgreSQL on members, one after the other, or at a later time. */
export function restart(options: RestartOptions, terminal: Terminal): Promise<ExitCode> {
  const { pgVersion, timeout, pending, force } = options;
  const schedule = scheduledTime(options.scheduled);
  if (pgVersion !== null && versionNumberOf(pgVersion) === null)
    throw new UsageError(`--pg-version takes a version such as 15.3, not "${pgVersion}"`);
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
    // Which restarts will be pending at a later time is not known now.
    const chosen = pending && schedule === null ? all.filter(({ member }) => member.pendingRestart) : all;
    const members = options.any ? chosen.slice(0, 1) : chosen;
    if (members.length === 0) {
      terminal.out('No member waits for a restart');
      return exitCodes.ok;
    }
    const action = schedule === null ? 'restart' : `schedule a restart at ${schedule} of`;
    if (!(await meant(reading, members, { action, force }, terminal))) return exitCodes.failure;
    if (force && schedule !== null) {
      // The new time takes the place of one that is scheduled already.
      const scheduled = members.filter(({ member }) => member.scheduledRestart !== null);
      await takeRestartsBack(reading, scheduled, { ...terminal, out: () => undefined });
    }
    return askEach(
      reading,
      members,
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
  });
}
