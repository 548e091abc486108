// What the rows `slots` and `idle` share.

import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { round } from '../../support/figures/statistics.ts';
import type { Keeper } from '../scale-pair.ts';
import type { PairUsage } from '../scale-usage.ts';
import type { Contender } from './contenders.ts';
import type { AgentFigure, Measured } from './results.ts';

/** The least time between the setup and the first measurement. */
export const warmUpSeconds = 10;

export function keeperOf({ agent, ha = 'manage' }: Contender): Keeper {
  return agent === 'slotkeeper' ? { kind: agent, program: slotkeeperScript(), ha } : { kind: agent ?? 'native' };
}

/** What the agents cost after the start, and later if that was measured. */
export function agentFigures(first: PairUsage, late: PairUsage | null): Measured['figures'] {
  const named = (usage: PairUsage, ending: '' | 'Late'): [string, number[]][] =>
    Object.entries({
      agentsCpu: usage.leaderAgentCpu + usage.standbyAgentCpu,
      leaderAgentCpu: usage.leaderAgentCpu,
      standbyAgentCpu: usage.standbyAgentCpu,
      pss: Math.max(usage.leaderPssMiB, usage.standbyPssMiB),
      consulWrites: usage.raftEntries,
    } satisfies Record<AgentFigure, number>).map(([name, value]) => [name + ending, [round(value, 3)]]);
  return Object.fromEntries([...named(first, ''), ...(late === null ? [] : named(late, 'Late'))]);
}
