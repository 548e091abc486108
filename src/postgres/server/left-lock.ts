import { readFile, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { isUncollected, processesIn } from '../../process/process-table.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import { pause } from '../control/pause.ts';
import { runProgram } from '../control/program.ts';

const collectedMs = 500;

/**
 * Runs before a start after a crash. PostgreSQL refuses to start while the process in its lock files exists, even if
 * that is only a zombie. Normally its parent collects it within a moment. In a container without an init process nobody
 * does. Then the lock files are deleted, once no process works in the data directory.
 */
export async function clearLeftLock({ settings, place, user }: ManagedContext, signal: AbortSignal): Promise<void> {
  const { root } = place.directory;
  const { clock } = settings;
  const file = join(root, 'postmaster.pid');
  // Its lines: process id, data directory, start, port, first directory of sockets, …
  const [first = '', , , port = '', sockets = ''] = (await readFile(file, 'utf8').catch(() => '')).split('\n');
  const pid = Math.abs(Number.parseInt(first, 10));
  const deadline = clock.monotonicMs() + collectedMs;
  while (isUncollected(pid, /^(postgres|postmaster)$/)) {
    if (clock.monotonicMs() < deadline) {
      await pause(clock, 10, signal);
      continue;
    }
    // All processes of a server work in its data directory.
    if (processesIn(await realpath(root), /./).length > 0) return;
    const socket = join(sockets, `.s.PGSQL.${Number(port)}.lock`);
    const isOfSame = Number.parseInt(await readFile(socket, 'utf8').catch(() => ''), 10) === pid;
    await runProgram({ file: '/bin/rm', args: ['-f', file, ...(isOfSame ? [socket] : [])], user }, clock, signal);
    return;
  }
}
