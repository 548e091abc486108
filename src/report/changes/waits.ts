import type { Turn } from '../../agent/plan/plan.ts';
import { codeOf } from '../../domain/reason.ts';
import { type Hold, saidHold } from '../../turn/intent.ts';
import type { AgentEvent } from '../event/event.ts';
import { settledMs } from '../event/loudness.ts';

/** The holds that keep a member from running its server, following the leader or becoming it. */
const awaited: ReadonlySet<string> = new Set([
  'server',
  'follow',
  'promotion',
  'leader key',
  'member key',
  'former session',
]);

/** The normal state of a follower, and what is reported as trouble with Consul or as a failed action. */
const toldOtherwise: ReadonlySet<unknown> = new Set(['leader_key_held', 'consul_unanswered', 'no_session', 'failed']);

/** Whether an operator who wonders why the member does nothing wants to read this hold. */
export function isAwaited(subject: string, code: unknown): boolean {
  return awaited.has(subject) && !toldOtherwise.has(code);
}

export function waitsIn(holds: readonly Hold[]): readonly Hold[] {
  return holds.filter(({ subject, why }) => isAwaited(subject, codeOf(why)));
}

/** By subject and reason: since when the agent waits, and whether it has said so. */
export type ToldWaits = ReadonlyMap<string, { readonly sinceMs: number; readonly isTold: boolean }>;

/** Reports each wait once, when it has lasted longer than the usual steps of a start or a failover. */
export function waitEvents(
  before: ToldWaits,
  { view: { nowMs }, plan }: Turn,
): { readonly told: ToldWaits; readonly events: readonly AgentEvent[] } {
  const told = new Map<string, { readonly sinceMs: number; readonly isTold: boolean }>();
  const events: AgentEvent[] = [];
  for (const hold of waitsIn(plan.holds)) {
    const key = `${hold.subject}\n${codeOf(hold.why) ?? ''}`;
    const { sinceMs = nowMs, isTold = false } = told.get(key) ?? before.get(key) ?? {};
    const isDue = nowMs - sinceMs >= settledMs;
    if (isDue && !isTold) events.push({ kind: 'waiting', ...saidHold(hold), ageMs: nowMs - sinceMs });
    told.set(key, { sinceMs, isTold: isDue });
  }
  return { told, events };
}
