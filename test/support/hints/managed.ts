import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { SandboxCluster, SandboxMember } from '../../sandbox/cluster.ts';
import { timeoutMs } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import { untilWhole } from '../managed-cluster.ts';
import { refereeOf } from '../verdict/referee.ts';
import { untilProtected } from './protected.ts';

/** The two members of a managed cluster, once the standby streams and has the slot `orders` ready. */
export async function protectedPair(
  cluster: SandboxCluster,
): Promise<readonly [leader: SandboxMember, standby: SandboxMember]> {
  const leader = cluster.member(await untilWhole(cluster));
  const standby = [...cluster.members.values()].find((member) => member !== leader)!;
  await untilProtected(cluster, leader.name, standby.name);
  return [leader, standby];
}

/** The agent goes first, because it would start the server again. */
export async function loseHost({ agent, server }: SandboxMember): Promise<void> {
  await agent.kill();
  await server.kill();
}

/** Starts a stopped server by hand as a primary, writes WAL that the others never get, and stops it. */
export async function runApart(cluster: SandboxCluster, { server }: SandboxMember): Promise<void> {
  refereeOf(cluster).expect({ exempt: { oneWritable: 'the test starts a second primary by hand' } });
  await rm(join(server.dataDir, 'standby.signal'), { force: true });
  const write = async (): Promise<true> => {
    await server.start();
    await server.query(`select pg_logical_emit_message(true, 'written', 'apart')`);
    return true;
  };
  // This fails until the killed postmaster is reaped, and the lifeline of a former leader has exited.
  await eventually(write, { what: `${server.name} to write`, timeoutMs, intervalMs: 500 });
  await server.stop();
}
