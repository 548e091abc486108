// A failover by another tool, while slotkeeper maintains the slots.

import { leaderName } from '../../../src/domain/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { untilReady, untilSlots } from '../cluster-state.ts';
import type { ClusterUnderTest } from '../cluster.ts';
import { ordersSlot, startConsumer, startWriter, untilMoreRows } from '../orders.ts';
import { StageBook, type Stage } from './stage-book.ts';

/** The tool's process for each member. */
export type Tools = ReadonlyMap<string, SandboxProcess>;

/**
 * The slot is copied to the standbys under load. Then the host of the first member, which is the primary, fails, and the tool
 * promotes a standby. The clients find the primary through Consul.
 */
export async function failOverBy(tools: Tools, cluster: ClusterUnderTest): Promise<Stage> {
  const [first = '', ...standbys] = cluster.members.keys();
  const { agent, server } = cluster.member(first);
  await cluster.startAgents();
  await cluster.configure({ slots: { orders: ordersSlot } });
  await untilSlots(server, { has: ['orders'] });
  const clients = { findPrimary: cluster.primaryUrl };
  const writer = await startWriter(cluster, first, clients);
  const book = new StageBook(cluster, { writer, consumer: startConsumer(cluster, clients), lastBeforeSlot: 0 });
  await book.stage('slotkeeper is added', () => untilReady(cluster, ['orders'], standbys, first, 250));
  return book.stage('a failover', async () => {
    await agent.kill();
    // The tool would start the server again, and may have it in its process group.
    tools.get(first)?.killGroup();
    if ((await server.postmasterPid()) !== undefined) await server.kill();
    await untilMoreRows(writer, 100);
    const next = leaderName(await cluster.read()) ?? 'nobody';
    const others = standbys.filter((name) => name !== next);
    await untilReady(cluster, ['orders'], others, next, 250);
  });
}
