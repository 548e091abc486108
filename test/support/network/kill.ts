import { readdir, readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { signalProcess, untilGone } from '../../sandbox/system.ts';
import type { Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import { dataDirOf } from './member-file.ts';

export type Victims = 'server' | 'server and agent';

/** Sends SIGKILL to all processes of the server at once. Processes that the agent has started, such as its lifeline, survive. */
export async function killServer(lab: Lab, member: Member, victims: Victims): Promise<void> {
  const pids = await serverProcesses(dataDirOf(lab.network, member));
  if (pids.length === 0) throw new Error(`no server runs on ${member}`);
  lab.note(`kill the ${victims} of ${member}`);
  // Not awaited yet, so that neither victim sees the other one die.
  const agentGone = victims === 'server' ? null : lab.agents.stop(member, 'SIGKILL');
  for (const pid of pids) signalProcess(pid, 'SIGKILL');
  await agentGone;
  if (!(await untilGone(pids, 60_000))) throw new Error(`the server of ${member} survived SIGKILL`);
}

/** As numbered outside the host's namespace, which postmaster.pid does not tell. They all work in the data directory. */
async function serverProcesses(dataDir: string): Promise<number[]> {
  const pids = (await readdir('/proc')).map(Number).filter(Number.isInteger);
  const found = pids.map(async (pid) => {
    // A process may have ended meanwhile.
    const link = (name: string): Promise<string> => readlink(`/proc/${pid}/${name}`).catch(() => '');
    return (await link('cwd')) === dataDir && basename(await link('exe')) === 'postgres' ? [pid] : [];
  });
  return (await Promise.all(found)).flat();
}
