import { slotRiskOf } from '../../cluster/slot-risk.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** A new slot becomes ready on the standbys one after another. Such a short advantage must not change the synchronous standby. */
const lastingMs = 10_000;

/** Updates `LeadMemory.slotAdvantages` after a poll. */
export function slotAdvantagesAfter(view: View, look: ServerLook): LeadMemory['slotAdvantages'] {
  const { keys } = view.consul;
  if (keys === null || look.role !== 'primary' || configOf(view)?.lead.synchronousMode !== true) return new Map();
  const standbys = [...keys.members].flatMap(([name, { value }]) =>
    name === view.self.name || value === null ? [] : [{ name, risk: slotRiskOf(keys, value) }],
  );
  return new Map(
    standbys.map(({ name, risk }) => {
      const before = view.memory.lead.slotAdvantages.get(name);
      const worse = standbys.filter((other) => other.risk > risk);
      return [name, new Map(worse.map((other) => [other.name, before?.get(other.name) ?? view.nowMs]))];
    }),
  );
}

/** Whether one standby has had more ready slots than the other for long enough to replace it. */
export function hasLastingAdvantage({ memory, nowMs }: View, better: string, worse: string): boolean {
  return nowMs - (memory.lead.slotAdvantages.get(better)?.get(worse) ?? nowMs) >= lastingMs;
}
