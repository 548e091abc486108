// One step of the loop: a fold and a plan, with two shortcuts. DECISIONS.md says what each saves.

import { equal } from '../../base/equal.ts';
import type { ConfigDecoder } from '../../domain/config.ts';
import type { VerdictKind } from '../../domain/slot.ts';
import { type Alarm, noAlarm } from '../../turn/alarm.ts';
import type { Observation } from '../../turn/observation.ts';
import type { View } from '../../turn/view.ts';
import { refreshedIfNoNews } from '../view/confirmed.ts';
import { fold } from '../view/fold.ts';
import { impactOf } from '../view/impact.ts';
import { lookAgain } from './pace.ts';
import { type Plan, plan, type Turn } from './plan.ts';
import { isInRound, standsDespiteAdvances } from './rounds.ts';

export interface TimedTurn extends Turn {
  readonly plannedAtMs: number;
}

export function firstTurn(view: View): TimedTurn {
  return { view: withAlarm(view, noAlarm), plan: plan(view), plannedAtMs: -Infinity };
}

/** Most observations change nothing: then the plan stays, and only the times are updated. */
export function nextTurn(last: TimedTurn, learnt: Observation, decodeConfig: ConfigDecoder): TimedTurn {
  const isStanding = learnt.atMs - last.plannedAtMs < last.plan.standsForMs;
  const view = isStanding ? refreshedIfNoNews(last.view, learnt) : null;
  if (view !== null) return { ...last, view };
  const folded = fold(last.view, learnt, decodeConfig);
  const planned = planAfter(last, folded, learnt);
  return { view: withAlarm(folded, planned.alarm), plan: planned, plannedAtMs: learnt.atMs };
}

/** The alarm follows from the problems, which only the plan has. So `fold` cannot keep this part of the memory. */
function withAlarm(view: View, alarm: Alarm | undefined): View {
  return alarm === undefined || alarm === view.memory.alarm ? view : { ...view, memory: { ...view.memory, alarm } };
}

/**
 * The plan after one more observation, which `view` already contains. Most actions end as the plan expected, and then the old
 * plan remains valid without them.
 */
export function planAfter(before: Turn, view: View, learnt: Observation): Plan {
  const { onPlan } = impactOf(learnt);
  if (onPlan === 'none') {
    const stands = isInRound(view) ? standsDespiteAdvances(view, [], before.plan.holds) : 0;
    return { ...before.plan, actions: [], standsForMs: stands };
  }
  if (onPlan === 'new' || !isAsExpected(before, view)) return plan(view);
  const stands = standsDespiteAdvances(view, [], before.plan.holds);
  return { ...before.plan, lookAgain: lookAgain(view, stands), standsForMs: stands };
}

/** Whether no verdict has changed, and no action waited for the end of another. */
function isAsExpected(before: Turn, view: View): boolean {
  const { isComplete, actions } = before.plan;
  if (!isComplete || actions.length > 0 || before.view.failures.size > 0) return false;
  const kinds = ({ verdicts }: View): readonly VerdictKind[] => verdicts.map(({ verdict }) => verdict.kind);
  return equal(kinds(before.view), kinds(view));
}
