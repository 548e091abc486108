import { mostSlots } from '../../../src/domain/slot-limit.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { round, type Sample } from '../../support/figures/statistics.ts';
import { measureScale } from '../scale.ts';
import { contenders, type ContenderName } from './contenders.ts';
import { agentFigures, keeperOf, warmUpSeconds } from './cost.ts';
import type { Comparison } from './options.ts';
import type { Measured } from './results.ts';
import { lateSlotContenders } from './rows.ts';

const newSlots = 3;

/** One run with so many moving slots. */
export async function measureSlots(
  sandbox: Sandbox,
  name: ContenderName,
  slots: number,
  { major, seconds, lateMinutes, timeoutSeconds, longTimeoutSeconds }: Comparison,
): Promise<Measured> {
  const contender = contenders[name];
  const late = lateMinutes > 0 && lateSlotContenders.includes(name) ? { lateMinutes } : {};
  const cost = await measureScale(sandbox, {
    major,
    keeper: keeperOf(contender),
    dcs: contender.dcs,
    synchronous: true,
    seconds,
    warmUpSeconds,
    ...late,
    newSlots,
    timeoutMs: timeoutSeconds * 1_000,
    setupTimeoutMs: longTimeoutSeconds * 1_000,
    // The new slots must fit within slotkeeper's limit.
    slots: Math.min(slots, mostSlots - newSlots),
  });
  const over = { over: timeoutSeconds };
  if ('failure' in cost) {
    const figures = cost.isSetupTimeout ? { setup: [{ over: longTimeoutSeconds }] } : {};
    return { figures, failure: cost.failure, ...late };
  }
  const inSeconds = (ms: number | null): Sample => (ms === null ? over : round(ms / 1_000, 3));
  return {
    figures: {
      lag: cost.lagsMs.map(inSeconds),
      newSlot: cost.newSlotsMs.map(inSeconds),
      setup: [cost.setupSeconds],
      primaryCpu: [round(cost.usage.primaryCpu, 3)],
      standbyCpu: [round(cost.usage.standbyCpu, 3)],
      ...(contender.agent === null ? {} : agentFigures(cost.usage, cost.lateUsage)),
    },
    ...late,
    ...(cost.isWarm ? {} : { remark: `the copies were still catching up after a warm-up of ${longTimeoutSeconds} s` }),
  };
}
