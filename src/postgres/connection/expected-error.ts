import { ServerError } from '../port.ts';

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
