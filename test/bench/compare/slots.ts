import { mostSlots } from '../../../src/domain/slot-limit.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { round, type Sample } from '../../support/figures/statistics.ts';
import type { Keeper } from '../scale-pair.ts';
import { measureScale } from '../scale.ts';
import type { Contender } from './contenders.ts';
import type { Comparison } from './options.ts';
import type { Measured } from './results.ts';

const newSlots = 3;

/** One run with so many moving slots. */
export async function measureSlots(
  sandbox: Sandbox,
  { agent, dcs }: Contender,
  slots: number,
  { major, seconds, timeoutSeconds, longTimeoutSeconds }: Comparison,
): Promise<Measured> {
  const keeper: Keeper =
    agent === 'slotkeeper' ? { kind: agent, program: slotkeeperScript() } : { kind: agent ?? 'native' };
  const cost = await measureScale(sandbox, {
    ...{ major, keeper, dcs, seconds, newSlots, synchronous: true, timeoutMs: timeoutSeconds * 1_000 },
    setupTimeoutMs: longTimeoutSeconds * 1_000,
    // The new slots must fit within slotkeeper's limit.
    slots: Math.min(slots, mostSlots - newSlots),
  });
  const over = { over: timeoutSeconds };
  if ('failure' in cost)
    return { figures: cost.isSetupTimeout ? { setup: [{ over: longTimeoutSeconds }] } : {}, failure: cost.failure };
  const inSeconds = (ms: number | null): Sample => (ms === null ? over : round(ms / 1_000, 3));
  const ofAgents = {
    agentsCpu: [round(cost.leaderCpu + cost.agentCpu, 2)],
    memory: [cost.leaderRssMiB + cost.rssMiB],
    consulWrites: [Math.round(cost.raftEntriesPerMinute)],
  };
  return {
    figures: {
      lag: cost.lagsMs.map(inSeconds),
      newSlot: cost.newSlotsMs.map(inSeconds),
      setup: [cost.setupSeconds],
      primaryCpu: [cost.primaryCpu],
      standbyCpu: [cost.serverCpu],
      ...(agent === null ? {} : ofAgents),
    },
    ...(cost.isWarm ? {} : { remark: `the copies were still catching up after a warm-up of ${longTimeoutSeconds} s` }),
  };
}
