import { describeError, hasCode } from '../../../base/errors.ts';
import { hasState } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { ServerError } from '../../../postgres/port.ts';

/** The drill cannot continue, for a reason that says nothing about a slot. */
export class DrillLimit extends Error {
  override readonly name = 'DrillLimit';
  readonly remedy: string;

  constructor(message: string, remedy: string) {
    super(message);
    this.remedy = remedy;
  }
}

/** The drill cannot continue because of the standby's own files or settings. Every slot of the rehearsal fails. */
export class StandbyFailure extends DrillLimit {}

export const runAgain = 'run the drill again';
export const repairStandby = `fix that on this standby or rebuild it, and ${runAgain}`;
export const otherFolder = 'free some space, or choose another file system with --work-dir';

export function giveToServer(path: string): string {
  return `give ${path} to the server's user with chown, let that user read and write it, and ${runAgain}`;
}

/** Anything that was thrown, as a limit. `where`: the server that was being asked, such as "the primary". */
export function asLimit(error: unknown, where?: string): DrillLimit {
  if (error instanceof DrillLimit) return error;
  const message = (where === undefined ? '' : `on ${where}: `) + safeText(error);
  const isDamage = where === 'the standby' && hasState(error, sqlstate.dataCorrupted);
  return isDamage ? new StandbyFailure(message, repairStandby) : new DrillLimit(message, remedyFor(error));
}

/**
 * Errors that are about the drill: connections, values, logins, resources, program limits, locks, cancellations, the disk, and a
 * read of a hollow index.
 */
const ofTheDrill = /^(08|22|28|53|54|55P03|57|58030|XX002)/;

/** Whether the server has answered with an error that may be the slot's. A crash gives no answer. */
export function isAboutSlot(error: unknown): error is ServerError {
  return error instanceof ServerError && error.sqlstate !== null && !ofTheDrill.test(error.sqlstate);
}

/** Whether two servers have raised the same error. Its text depends on `lc_messages`, but the function that raised it does not. */
export function isSameError(a: ServerError, b: unknown): boolean {
  const routineOf = ({ cause }: ServerError): unknown =>
    cause instanceof Error && 'routine' in cause ? cause.routine : null;
  return b instanceof ServerError && a.sqlstate === b.sqlstate && routineOf(a) === routineOf(b);
}

/** The message of an error. One about invalid data (class 22) quotes that data, and is left out. */
export function safeText(error: unknown): string {
  const state = error instanceof ServerError ? error.sqlstate : null;
  return state?.startsWith('22') === true ? `a value could not be converted (SQLSTATE ${state})` : describeError(error);
}

function remedyFor(error: unknown): string {
  if (hasCode(error, 'ENOSPC') || hasCode(error, 'EDQUOT')) return otherFolder;
  if (hasCode(error, 'EACCES') || hasCode(error, 'EPERM')) return "run the drill as root or as the server's user";
  if (error instanceof ServerError && /^(28|42501)/.test(error.sqlstate ?? ''))
    return "give the agent's role REPLICATION and pg_monitor, and let it connect to the slot's database from this host";
  return `correct that, and ${runAgain}`;
}

/** Runs `work`, and reports its failure as a limit. */
export async function asking<T>(where: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw asLimit(error, where);
  }
}
