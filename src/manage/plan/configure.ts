import { equal } from '../../base/equal.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import type { ServerLook } from '../../domain/server.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { freshLook, holdsLeader, isUnconfirmed } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { isJustInterrupted } from '../view/interruption.ts';
import { isOverruled } from '../view/lead-memory.ts';
import { planRecheck } from './settings-review.ts';

/** The wait after a change that had no effect. It is short, because somebody may have overruled the change before it was seen. */
const overruledForMs = 10_000;

/**
 * Writes PostgreSQL's configuration files when the wanted content has changed since this run last wrote them. It also writes them
 * when the server does not follow them. Settings that need a restart are reported (`pending_restart`) and wait for an operator's
 * restart. A primary without a lease is left alone: either it is stopped, or it gets its configuration once it leads.
 */
export function planConfiguration(view: View, plan: ServerPlan): readonly Intent[] {
  const look = freshLook(view.local);
  if (look === null || view.consul.keys === null || refusalOf(view) !== null) return [];
  if (look.role === 'primary' && leadingTerm(view) === null) return [];
  // A standby keeps its present upstream in the files until the next one is known.
  const isOpen = look.role === 'standby' && plan.upstream === null && !view.self.tags.nostream && !holdsLeader(view);
  if (isOpen) return [];
  if (equal(view.memory.lead.configured.plan, plan) && !isToRepeat(view, look, plan))
    return planRecheck(view, look, plan);
  return followsPromotion(view, look, plan) ? [] : [act({ kind: 'configure_server', plan })];
}

/** Whether the only change is one that matters after the promotion, which it would delay. */
function followsPromotion(view: View, look: ServerLook, plan: ServerPlan): boolean {
  const written = view.memory.lead.configured.plan;
  if (look.role !== 'standby' || !holdsLeader(view) || !isJustInterrupted(view) || written === null) return false;
  const parameters = { ...written.parameters, restart_after_crash: 'off' };
  return (
    plan.upstream === null && equal({ ...written, parameters, upstream: null }, plan) && !isOverruled(look, written)
  );
}

/**
 * Whether the files must be written again because somebody has overruled them. A write that had no effect is repeated only after
 * a while.
 */
function isToRepeat(view: View, look: ServerLook, plan: ServerPlan): boolean {
  const { atMs, isSeen } = view.memory.lead.configured;
  const isDue = isSeen || view.nowMs - atMs >= overruledForMs;
  return isDue && isOverruled(look, plan) && !isUnconfirmed(view, 'settings');
}
