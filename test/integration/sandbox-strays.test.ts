// Processes that have left their parent, their group and their session still end with their sandbox.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { describe, expect, onTestFinished, test } from 'vitest';
import { findPostgres } from '../sandbox/locate.ts';
import { startPrimary } from '../sandbox/postgres-server.ts';
import { Sandbox } from '../sandbox/processes.ts';
import { startReaper } from '../sandbox/reaper.ts';
import { childrenOf, isRunning, signalProcess, untilGone } from '../sandbox/system.ts';

async function openSandbox(): Promise<Sandbox> {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  return sandbox;
}

function killAfterTest(pid: number): number {
  onTestFinished(() => void signalProcess(pid, 'SIGKILL'));
  return pid;
}

/** `prefix` is a command that runs the daemon, such as `env -i`. */
async function startDaemon(sandbox: Sandbox, name: string, prefix: string): Promise<number> {
  const logFile = join(sandbox.folder, `${name}.log`);
  // The substitution ends when the daemon closes its output, which is after it has left the session.
  const script = `echo $(setsid --fork ${prefix} /bin/sh -c 'echo $$; exec sleep 600 >&-')`;
  await (
    await sandbox.spawn({ name, command: 'sh', args: ['-c', script], logFile })
  ).exited;
  return killAfterTest(Number(await readFile(logFile, 'utf8')));
}

const endings: Readonly<Record<string, (sandbox: Sandbox) => Promise<void> | void>> = {
  close: (sandbox) => sandbox.close(),
  // It sees the same end of its input as when the sandbox's owner is killed.
  'the reaper': (sandbox) => startReaper(sandbox.folder).dismiss(),
};

describe.runIf(process.platform === 'linux').each(Object.entries(endings))('%s', (_name, end) => {
  test("ends daemons that kept the environment or the working directory, and nobody else's", async () => {
    const [sandbox, other] = [await openSandbox(), await openSandbox()];
    const own = [await startDaemon(sandbox, 'moved', 'env -C /'), await startDaemon(sandbox, 'cleared', 'env -i')];
    const similar = join(other.folder, sandbox.folder);
    await mkdir(similar, { recursive: true });
    // It only names the folder, as `tail -f` on a log would.
    const reader = spawn('sh', ['-c', 'read line', sandbox.folder], { cwd: similar, detached: true });
    await once(reader, 'spawn');
    const foreign = [await startDaemon(other, 'foreign', ''), killAfterTest(reader.pid!)];
    expect(own.filter(isRunning)).toEqual(own);

    await end(sandbox);
    expect(await untilGone(own, 30_000)).toBe(true);
    await sandbox.close();
    expect(foreign.filter(isRunning)).toEqual(foreign);
  });

  test('ends a PostgreSQL process that has outlived its postmaster', async () => {
    const sandbox = await openSandbox();
    const server = await startPrimary(sandbox, { name: 'primary', postgres: await findPostgres(undefined) });
    const postmaster = (await server.postmasterPid())!;
    const orphan = killAfterTest(Math.min(...(await childrenOf(postmaster))));
    signalProcess(orphan, 'SIGSTOP');
    signalProcess(postmaster, 'SIGKILL');
    await untilGone([postmaster], 30_000);
    expect(isRunning(orphan)).toBe(true);

    await end(sandbox);
    expect(await untilGone([orphan], 30_000)).toBe(true);
  });
});
