import { describe, test } from 'vitest';
import type { Writer } from '../../demo/writer.ts';
import { clusterForTest, useReplaceableCluster } from '../../support/cluster.ts';
import { faults } from '../../support/faults/faults.ts';
import { phases } from '../../support/faults/phases.ts';
import { play } from '../../support/faults/round.ts';
import { forFaults, startLoad } from '../../support/faults/under-load.ts';

describe.each(phases.map((phase) => [phase.name, phase] as const))('during %s', (_name, phase) => {
  const cases = faults.map((fault) => [fault.name, fault] as const);
  if (phase.isFirst) {
    test.for(cases)('%s', async ([, fault], { task }) => {
      await play(await clusterForTest(forFaults()), null, { phase, fault }, task);
    });
    return;
  }

  let writer: Writer;
  const cluster = useReplaceableCluster(forFaults(), async (fresh) => {
    await fresh.startAgents();
    writer = await startLoad(fresh);
  });
  test.for(cases)('%s', async ([, fault], { task }) => {
    await play(cluster(), writer, { phase, fault }, task);
  });
});
