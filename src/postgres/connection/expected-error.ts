import { ServerError } from '../port.ts';
import { sqlstate } from './sqlstate.ts';

/** A `catch` handler that turns one SQLSTATE into a result, and throws every other error again. */
export function unless<T>(state: string, result: T): (error: unknown) => T {
  return (error) => {
    if (hasState(error, state)) return result;
    throw error;
  };
}

export function hasState(error: unknown, state: string): error is ServerError {
  return error instanceof ServerError && error.sqlstate === state;
}

/** A lack of free replication slots has the same SQLSTATE, and the message may be translated. So the reporting function decides. */
export function exceedsTempFileLimit(error: unknown): error is ServerError {
  if (!hasState(error, sqlstate.configurationLimitExceeded)) return false;
  const { cause } = error;
  return cause instanceof Error && 'routine' in cause && String(cause.routine).startsWith('FileWrite');
}

/** As `unless`, for decoded output that exceeds `temp_file_limit`. */
export function unlessTooMuchOutput<T>(result: T): (error: unknown) => T {
  return (error) => {
    if (exceedsTempFileLimit(error)) return result;
    throw error;
  };
}
