import type { Problem } from '../domain/problem.ts';
import type { ServerLook } from '../domain/server.ts';
import type { View } from '../view/view.ts';
import { restartCommand, setParameter } from './advice.ts';

/** `view` is needed only for the hint. */
export function walLevelProblem({ settings }: ServerLook, view?: View): Problem {
  return {
    code: 'wal_level',
    severity: 'error',
    what: `wal_level is ${settings.walLevel}, but logical slots require logical`,
    fix: view === undefined ? null : walLevelFix(view),
  };
}

/** With `ha: manage` the agent has already configured the level. */
function walLevelFix(view: View): string {
  return view.self.ha === 'manage'
    ? restartCommand(view, 'all')
    : setParameter(view, 'wal_level', 'logical', 'restart');
}
