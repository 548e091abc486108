import { beforeAll, describe, test } from 'vitest';
import type { Writer } from '../../demo/writer.ts';
import { useCluster } from '../../support/cluster.ts';
import { faultNamed } from '../../support/faults/faults.ts';
import { phaseNamed } from '../../support/faults/phases.ts';
import { play } from '../../support/faults/round.ts';
import { forFaults, startLoad } from '../../support/faults/under-load.ts';

const times = 20;
const frozenMs = 60_000;
const settings = {
  default: {},
  'fastest allowed': { ttl: 20, loop_wait: 1, retry_timeout: 3 },
};

/** Where an established manager ends up with two writable primaries on one timeline: its renewal races with the expiry. */
describe.for(Object.entries(settings))('Consul frozen for a minute, %s settings', ([, dynamicConfig]) => {
  // Consul's minimum TTL would lengthen the fastest settings.
  const cluster = useCluster({ ...forFaults(dynamicConfig), consulConfig: { session_ttl_min: '1s' } });
  let writer: Writer;
  beforeAll(async () => {
    await cluster().startAgents();
    writer = await startLoad(cluster());
  });

  test.for(Array.from({ length: times }, (_, index) => index + 1))('time %i', async (_time, { task }) => {
    await play(
      cluster(),
      writer,
      { phase: phaseNamed('leading'), fault: faultNamed('Consul frozen'), lastsMs: frozenMs },
      task,
    );
  });
});
