import { describeError } from '../../base/errors.ts';
import type { ServerTrouble } from '../../domain/server.ts';
import { ServerError } from '../port.ts';
import { sqlstate } from './sqlstate.ts';

/**
 * Anything that was thrown while talking to a server, as a ServerError. `verb` says what was being done ("advance slot
 * x"). Neither `pg` nor PostgreSQL puts a password into a message, and connection strings are never part of one here.
 */
export function serverError(verb: string, error: unknown): ServerError {
  if (error instanceof ServerError) return error;
  const state = stateOf(error);
  return new ServerError(`${verb}: ${describeError(error)}`, troubleOf(error, state), state, { cause: error });
}

/** The signal was aborted: the caller has given up. */
export function givenUp(verb: string): ServerError {
  return new ServerError(`${verb}: canceled`, 'timeout', null);
}

/** The SQLSTATE of an error. Codes of Node.js such as `EPERM` can look like one, but they begin with an E. */
function stateOf(error: unknown): string | null {
  const code = codeOf(error);
  return code !== null && /^[0-9A-DF-Z][0-9A-Z]{4}$/.test(code) ? code : null;
}

function codeOf(error: unknown): string | null {
  if (typeof error !== 'object' || error === null || !('code' in error)) return null;
  return typeof error.code === 'string' ? error.code : null;
}

function troubleOf(error: unknown, state: string | null): ServerTrouble {
  if (state !== null) return troubleOfState(state);
  switch (codeOf(error)) {
    case 'ECONNREFUSED':
    // The Unix socket or its folder does not exist.
    case 'ENOENT':
      return 'not_running';
    case 'ETIMEDOUT':
      return 'timeout';
    default:
      // The message of `pg` when no connection was made in time; this error has no code.
      return error instanceof Error && error.message === 'timeout expired' ? 'timeout' : 'other';
  }
}

function troubleOfState(state: string): ServerTrouble {
  switch (state) {
    case sqlstate.cannotConnectNow:
      // PostgreSQL has one code for starting and stopping; `monitor/probe.ts` tells them apart by the lock file.
      return 'starting';
    case sqlstate.adminShutdown:
    case sqlstate.crashShutdown:
      return 'stopping';
    case sqlstate.queryCanceled:
      return 'timeout';
    default:
      return 'refused';
  }
}
