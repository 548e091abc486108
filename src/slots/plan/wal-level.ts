import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** `view` is needed only for the hint. */
export function walLevelProblem({ settings }: ServerLook, view?: View): Problem {
  return {
    code: 'wal_level',
    severity: 'error',
    what: `wal_level is ${settings.walLevel}, but logical slots require logical`,
    fix: view === undefined ? null : hints.wal_level(siteOf(view)),
  };
}
