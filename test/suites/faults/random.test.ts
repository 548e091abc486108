import process from 'node:process';
import { afterEach, describe, test } from 'vitest';
import type { Writer } from '../../demo/writer.ts';
import type { SandboxCluster } from '../../sandbox/cluster.ts';
import { useReplaceableCluster } from '../../support/cluster.ts';
import { endure } from '../../support/faults/round.ts';
import { forFaults, startLoad } from '../../support/faults/under-load.ts';
import { describeTrouble, exclusiveIn, someTroubles, sufferAll } from '../../support/faults/troubles.ts';
import { Random } from '../../sim/random.ts';

// SLOTKEEPER_FAULT_SEED=n begins with that round's troubles, SLOTKEEPER_FAULT_ROUNDS=n plays so many. A seed gives the same
// troubles at the same moments; what the servers make of them is theirs.
const first = Number(process.env['SLOTKEEPER_FAULT_SEED'] ?? 1);
const rounds = Number(process.env['SLOTKEEPER_FAULT_ROUNDS'] ?? 30);

/** Several troubles at once, on any members and at any moment, in a cluster that has been through all those before. */
describe('at random moments', () => {
  let writer: Writer;
  const read = new Map<string, number>();
  const cluster = useReplaceableCluster(forFaults(), async (fresh) => {
    read.clear();
    await fresh.startAgents();
    writer = await startLoad(fresh);
  });
  afterEach(async ({ task }) => {
    console.info(
      [`${task.name}: what somebody would have been woken by`, ...(await loudLines(cluster(), read))].join('\n'),
    );
  });

  test.for(Array.from({ length: rounds }, (_, index) => first + index))('seed %i', async (seed, { task }) => {
    const troubles = someTroubles(new Random(seed), [...cluster().members.keys()]);
    await endure(cluster(), writer, task, {
      name: { phase: `seed ${seed}`, fault: troubles.map(describeTrouble).join('; ') },
      hitsPromotion: troubles.length > 1,
      exclusive: exclusiveIn(troubles),
      happen: async () => {
        const beganAtMs = performance.now();
        await sufferAll(cluster(), troubles);
        return beganAtMs;
      },
    });
  });
});

/** What the agents have logged at WARNING or above since the last time: each line has to be worth reading. `read`: how much was. */
async function loudLines(cluster: SandboxCluster, read: Map<string, number>): Promise<readonly string[]> {
  const logs = await Promise.all(
    [...cluster.members.values()].map(async ({ name, agent }) => {
      const lines = (await agent.log()).split('\n');
      const news = lines.slice(read.get(name) ?? 0);
      read.set(name, lines.length - 1);
      return news
        .filter((line) => / (?:WARNING|ERROR|CRITICAL)\b/.test(line))
        .map((line) => `${line.slice(0, 23)} ${name}${line.slice(23)}`);
    }),
  );
  return logs.flat().sort();
}
