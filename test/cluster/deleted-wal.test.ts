import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Method } from '../../src/domain/slot.ts';
import { timeoutMs, untilReady, untilVerdict } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { replayedSegment } from '../support/drill/damaged-segment.ts';

describe.each<[Method, number]>([
  ['file_copy', 15],
  ['template', 17],
  ['native', 18],
])('a deleted WAL file, with the method %s on PostgreSQL %i', { timeout: 4 * timeoutMs }, (method, major) => {
  const cluster = useCluster({ major, members: oneStandby });

  test('makes the copy not ready until a file copy has fetched it', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    await cluster().configure({
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } },
      failover_slots: { method, restart: 'allow' },
    });
    await cluster().startAgents();
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const file = await replayedSegment(beta.server, alpha.server);
    await slotkeeper(beta, 'pause', '--wait');
    await rm(join(beta.server.dataDir, 'pg_wal', file));
    await untilVerdict(cluster(), 'beta', 'orders', 'lost', /some WAL from its restart position/);

    await slotkeeper(beta, 'resume');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await alpha.agent.kill();
    await alpha.server.kill();
    await beta.agent.kill();
    await beta.server.promote();
    const messages = `select from pg_logical_slot_peek_changes('orders', null, null) where data like '%filler'`;
    expect(await beta.server.query(messages)).toHaveLength(3);
  });
});
