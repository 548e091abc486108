import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { untilHealthy } from './health.ts';
import { members, type Member } from './hosts.ts';
import type { Lab } from './lab.ts';

/** PostgreSQL logs running transactions up to 15 s after the last write, and the agents then publish their positions. */
const settleMs = 30_000;
const ticksPerSecond = 100;

/** The CPU time of the host's running processes with such a name. */
async function cpuSeconds(lab: Lab, host: Member, program: RegExp): Promise<number> {
  const proc = `/proc/${lab.network.machine(host).pid}/root/proc`;
  let ticks = 0;
  for (const pid of (await readdir(proc)).filter((name) => /^\d+$/.test(name))) {
    // A process may have ended meanwhile.
    const stat = await readFile(`${proc}/${pid}/stat`, 'utf8').catch(() => '');
    const [, name = '', rest = ''] = /\((.*)\) (.*)/.exec(stat) ?? [];
    if (program.test(name)) for (const field of rest.split(' ').slice(11, 13)) ticks += Number(field);
  }
  return ticks / ticksPerSecond;
}

/** Stops the writer for good, and returns what the cluster then uses per minute. An agent includes its lifeline. */
export async function measureIdle(lab: Lab, seconds: number): Promise<Record<string, number>> {
  const { leader, first } = await untilHealthy(lab, 2_000);
  lab.writer.stop();
  await delay(settleMs);
  const agent = /^(node|MainThread|slotkeeper|python)/;
  const writes = new Set(await lab.consul.keyIndexes());
  const counters = async (): Promise<Record<string, number>> => {
    const consul = await Promise.all(members.map((member) => cpuSeconds(lab, member, /^consul/)));
    return {
      "CPU s, leader's agent": await cpuSeconds(lab, leader, agent),
      "CPU s, a standby's agent": await cpuSeconds(lab, first, agent),
      'CPU s, Consul servers': consul.reduce((sum, one) => sum + one),
      'KV writes': writes.size,
      'Raft entries': await lab.consul.raftIndex(),
    };
  };
  const before = await counters();
  const fromMs = performance.now();
  while (performance.now() - fromMs < seconds * 1_000) {
    await delay(500);
    for (const index of await lab.consul.keyIndexes()) writes.add(index);
  }
  const after = Object.entries(await counters());
  const minutes = (performance.now() - fromMs) / 60_000;
  return Object.fromEntries(after.map(([name, value]) => [name, (value - before[name]!) / minutes]));
}
