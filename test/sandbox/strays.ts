// Finds the processes of a sandbox that have left their parent and their process group, as daemons do. `reaper.ts` applies the
// same rule.
//
// A process belongs to a sandbox if it has inherited its mark in the environment, or if it works in its folder. PostgreSQL
// needs the second test, because it overwrites its environment with the process title, and stays in its data directory. That
// test spares processes with a terminal, such as the shell of a developer who is reading the logs.

import { readFile, readlink } from 'node:fs/promises';
import process from 'node:process';
import { allProcesses, hasTerminal, signalProcess, untilGone } from './system.ts';

/** Its value is the sandbox's folder. */
export const markVariable = 'TEST_SANDBOX_FOLDER';

/** Repeats until none is left, because one may fork before it is killed. Without `/proc` it finds nothing. */
export async function killStrays(folder: string): Promise<void> {
  for (;;) {
    const pids = (await allProcesses()).filter((pid) => pid !== process.pid);
    const belongs = await Promise.all(pids.map((pid) => belongsTo(folder, pid)));
    const strays = pids.filter((_, index) => belongs[index]);
    if (strays.length === 0) return;
    for (const pid of strays) signalProcess(pid, 'SIGKILL');
    if (!(await untilGone(strays, 60_000))) throw new Error(`processes of ${folder} do not end: ${strays.join(', ')}`);
  }
}

/** Neither file can be read for a zombie. */
async function belongsTo(folder: string, pid: number): Promise<boolean> {
  const environment = await readFile(`/proc/${pid}/environ`, 'utf8').catch(() => '');
  if (environment.split('\0').includes(`${markVariable}=${folder}`)) return true;
  const directory = await readlink(`/proc/${pid}/cwd`).catch(() => '');
  return `${directory}/`.startsWith(`${folder}/`) && !hasTerminal(pid);
}
