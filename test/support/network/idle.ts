import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { perMinute, timesOf } from '../figures/usage.ts';
import { untilHealthy } from './health.ts';
import { members, type Member } from './hosts.ts';
import type { Lab } from './lab.ts';

/** PostgreSQL logs running transactions up to 15 s after the last write, and the agents then publish their positions. */
const settleMs = 30_000;

/** The CPU time of the host's running processes with such a name. */
function cpuSeconds(lab: Lab, host: Member, program: RegExp): number {
  const proc = `/proc/${lab.network.machine(host).pid}/root/proc`;
  const pids = readdirSync(proc).map(Number).filter(Number.isInteger);
  return pids
    .map((pid) => timesOf(pid, proc))
    .reduce((sum, one) => sum + (program.test(one.name) ? one.cpuSeconds : 0), 0);
}

/** Stops the writer for good, and returns what the cluster then uses per minute. An agent includes its lifeline. */
export async function measureIdle(lab: Lab, seconds: number): Promise<Record<string, number>> {
  const { leader, first } = await untilHealthy(lab, 2_000);
  lab.writer.stop();
  await delay(settleMs);
  const agent = /^(node|MainThread|slotkeeper|python)/;
  const writes = new Set(await lab.consul.keyIndexes());
  const counters = async (): Promise<Record<string, number>> => ({
    "CPU s, leader's agent": cpuSeconds(lab, leader, agent),
    "CPU s, a standby's agent": cpuSeconds(lab, first, agent),
    'CPU s, Consul servers': members.reduce((sum, member) => sum + cpuSeconds(lab, member, /^consul/), 0),
    'KV writes': writes.size,
    'Raft entries': await lab.consul.raftIndex(),
  });
  return perMinute(counters, async () => {
    const untilMs = performance.now() + seconds * 1_000;
    while (performance.now() < untilMs) {
      await delay(500);
      for (const index of await lab.consul.keyIndexes()) writes.add(index);
    }
  });
}
