import { setTimeout as delay } from 'node:timers/promises';
import type { Sandbox } from '../../sandbox/processes.ts';
import { startPair, untilSynchronous } from '../scale-pair.ts';
import { measureUsage } from '../scale-usage.ts';
import { untilCopied } from '../usable-copies.ts';
import type { Contender } from './contenders.ts';
import { agentFigures, keeperOf, warmUpSeconds } from './cost.ts';
import type { Comparison } from './options.ts';
import type { Measured } from './results.ts';

/** A primary and a standby with one declared slot, and no client. */
export async function measureIdle(
  sandbox: Sandbox,
  contender: Contender,
  { major, seconds, lateMinutes, longTimeoutSeconds }: Comparison,
): Promise<Measured> {
  const pair = await startPair(sandbox, {
    major,
    keeper: keeperOf(contender),
    dcs: contender.dcs,
    synchronous: true,
    maxReplicationSlots: 20,
    prepare: () => Promise.resolve(),
  });
  // The agent creates it, because the default mode copies an older slot only after its consumer has advanced.
  await pair.addSlot('idle', 'postgres');
  const lateAtMs = performance.now() + lateMinutes * 60_000;
  if (!(await untilCopied(pair, ['idle'], longTimeoutSeconds * 1_000, 250)))
    throw new Error(`the standby lacked the slot after ${longTimeoutSeconds} s`);
  await untilSynchronous(pair, longTimeoutSeconds * 1_000);
  await delay(warmUpSeconds * 1_000);
  sandbox.progress('measuring the cost');
  const first = await measureUsage(pair, seconds, []);
  if (lateMinutes === 0) return { figures: agentFigures(first, null) };
  await delay(Math.max(0, lateAtMs - performance.now()));
  sandbox.progress('measuring the cost again');
  return { figures: agentFigures(first, await measureUsage(pair, seconds, [])), lateMinutes };
}
