import type { Problem } from '../domain/problem.ts';
import type { ServerLook } from '../domain/server.ts';

/** Patroni passes `wal_level` on the server's command line, which overrides `ALTER SYSTEM`. */
export function walLevelProblem({ settings }: ServerLook): Problem {
  return {
    code: 'wal_level',
    severity: 'error',
    what: `wal_level is ${settings.walLevel}, but logical slots require logical`,
    fix: "`ALTER SYSTEM SET wal_level = logical;` then restart the server; under Patroni, set it in Patroni's cluster configuration instead",
  };
}
