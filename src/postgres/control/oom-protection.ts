// Every process inherits its parent's protection from the kernel's OOM killer. The agent follows PostgreSQL's convention for that:
// whoever protects it sets `PG_OOM_ADJUST_FILE`, and its children fall back to `PG_OOM_ADJUST_VALUE`, by default 0.

import { writeFileSync } from 'node:fs';
import type { StartEnvironment } from './start-environment.ts';

/**
 * A managed server shares the protection of its agent, even if the one that was taken over had none. It gets the variables
 * too, or its backends would be protected as well.
 */
export function withAgentsProtection(like: StartEnvironment | null, env = process.env): StartEnvironment | null {
  const file = env['PG_OOM_ADJUST_FILE'];
  if (like === null || file === undefined) return like;
  const variables = { PG_OOM_ADJUST_FILE: file, PG_OOM_ADJUST_VALUE: childScore(env) };
  return { ...like, oomScoreAdj: '', environment: { ...variables, ...like.environment } };
}

/** For a program that the agent has just started, and that the kernel should kill before the agent or the postmaster. */
export function dropProtection(pid: number | undefined, env = process.env): void {
  if (pid === undefined || env['PG_OOM_ADJUST_FILE'] === undefined) return;
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, childScore(env));
  } catch {
    // It has already ended, or has changed its user.
  }
}

function childScore(env: NodeJS.ProcessEnv): string {
  return env['PG_OOM_ADJUST_VALUE'] ?? '0';
}
