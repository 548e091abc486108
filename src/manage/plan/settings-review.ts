import type { ConfigureMode, ServerPlan } from '../../domain/managed.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { standbyMinimumLabels } from '../../domain/standby-minimums.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { answeredFailure, freshLook } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { isJustInterrupted } from '../view/interruption.ts';

/** Changes come in bursts, for example after a promotion. A recheck must not hold their lane. */
const settleMs = 1_000;
/** The cause of an objection, such as a missing library, can disappear without a change of the plan. */
const retryMs = 10_000;

/**
 * Examines an unchanged configuration again: after every start and reload, whoever caused it, and while something is
 * wrong with it. This keeps the pending restart, the problems and the last working settings current.
 */
export function planRecheck(view: View, look: ServerLook, plan: ServerPlan): readonly Intent[] {
  const readAtWallMs = look.configReadAtWallMs ?? null;
  const mode = dueMode(view, readAtWallMs);
  return mode === null ? [] : [act({ kind: 'configure_server', plan, recheck: { mode, readAtWallMs } })];
}

function dueMode(view: View, readAtWallMs: number | null): ConfigureMode | null {
  if (view.running.has('server') || view.running.has('fence') || view.memory.requests.restart !== null) return null;
  if (isJustInterrupted(view)) return null;
  // The failed attempt may have left the files of another plan.
  if (view.failures.has('configure_server')) return 'apply';
  const { review, pendingRestart } = view.memory.lead.configured;
  if (review === undefined) return readAtWallMs === null ? null : 'apply';
  const ageMs = view.nowMs - review.atMs;
  const isReread = readAtWallMs !== review.readAtWallMs && ageMs >= settleMs;
  if (review.objections.length > 0) return isReread || ageMs >= retryMs ? 'apply' : null;
  if (!isReread) return null;
  // The files keep a higher limit than planned until the primary has lowered it. After that, a check would find nothing pending.
  return [...pendingRestart.keys()].some((name) => Object.hasOwn(standbyMinimumLabels, name)) ? 'apply' : 'check';
}

/** Settings that are not in effect, and a replay that may be waiting for them. */
export function settingsProblems(view: View): readonly Problem[] {
  const { review, pendingRestart } = view.memory.lead.configured;
  const fix = hints.configuration_failed;
  const hasFailed = answeredFailure(view, 'configure_server') !== null;
  const problems = (review?.objections ?? [])
    .filter(({ code }) => code !== 'configuration_failed' || !hasFailed)
    .map((objection): Problem => ({ ...objection, severity: 'error', fix }));
  if (freshLook(view.local)?.replayPaused !== true) return problems;
  const paused: Problem = {
    code: 'recovery_paused',
    severity: 'warning',
    what: 'WAL replay is paused on this standby',
    fix: hints.recovery_paused[pendingRestart.size > 0 ? 'limits' : 'other'](siteOf(view)),
  };
  return [...problems, paused];
}
