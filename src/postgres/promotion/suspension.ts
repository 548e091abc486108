import { spawn } from 'node:child_process';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { storedFiles } from '../../domain/stored-files.ts';
import { bounded } from '../../process/bounded.ts';
import { hasProc, type ProcessIdentity, processesOf, usageOf } from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';
import { type DataDirectory, ownershipOf } from '../files/data-directory.ts';
import { writeSynced } from '../files/durable-file.ts';

const guardName = 'slotkeeper-barrier';
/** Names the suspended postmaster, for the case that the guard is killed together with its parent. */
const markName = storedFiles.barrier.name;
const readMs = 300;
const beatMs = 500;
const silenceSeconds = 10;
const suspendWithinMs = 5_000;

/**
 * The guard sends both signals itself, so the postmaster is never suspended without a process that will resume it. It
 * resumes it when its input ends or falls silent, that is, when its parent has finished, died or hangs. Before each signal
 * it compares the start time, which is the 20th field after the program's name.
 */
const guardScript = `trap : HUP INT QUIT TERM
same() { read -r stat < "/proc/$1/stat" && set -- \${stat##*) } && [ "\${20}" = "$STARTED_TICKS" ]; }
same "$2" && kill -STOP "$2" && while timeout ${silenceSeconds} sh -c 'read beat'; do :; done
same "$2" && kill -CONT "$2"
rm -f -- "$1"`;

/**
 * Suspends the postmaster, and resolves to the function that resumes it. Meanwhile no backend or background worker can
 * start, and connections wait in the listen queue. Other server processes are unaffected, because the postmaster takes no
 * locks in shared memory. Throws if it cannot be suspended.
 */
export async function suspend(directory: DataDirectory, postmaster: ProcessIdentity): Promise<() => Promise<void>> {
  if (!hasProc) throw new Error('the write barrier requires Linux');
  if (isGuarded(postmaster)) throw new Error('another promotion of this server is in progress');
  const mark = join(directory.root, markName);
  await writeSynced(mark, markOf(postmaster), await ownershipOf(directory));
  const guard = spawn('/bin/sh', ['-c', guardScript, guardName, mark, String(postmaster.pid)], {
    detached: true,
    cwd: '/',
    env: { PATH: `/usr/bin:/bin:${process.env['PATH'] ?? '/usr/local/bin'}`, STARTED_TICKS: postmaster.startedTicks },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // EPIPE only means that the guard has ended.
  guard.stdin.on('error', () => undefined);
  const beats = setInterval(() => guard.stdin.write('\n'), beatMs);
  const ended = new Promise((resolve) => guard.once('exit', resolve).once('error', resolve));
  const resume = async (): Promise<void> => {
    clearInterval(beats);
    guard.stdin.end();
    await ended;
    await resumeAbandoned(directory.root, postmaster);
  };
  const deadlineMs = performance.now() + suspendWithinMs;
  while (!isSuspended(postmaster)) {
    if (guard.exitCode !== null || performance.now() > deadlineMs) {
      await resume();
      throw new Error(`could not suspend the postmaster (process ${postmaster.pid})`);
    }
    await delay(2);
  }
  return resume;
}

export function isSuspended({ pid }: ProcessIdentity): boolean {
  return usageOf(pid)?.state === 'T';
}

/** Whether the postmaster is suspended for a promotion, and so not hung. Resumes it if its guard was killed. */
export async function isHeldByBarrier(root: string, postmaster: ProcessIdentity | null): Promise<boolean> {
  if (postmaster === null || !isSuspended(postmaster)) return false;
  if (isGuarded(postmaster)) return true;
  await bounded(readMs, resumeAbandoned(root, postmaster));
  return false;
}

function isGuarded({ pid }: ProcessIdentity): boolean {
  const isGuard = (line: string): boolean => line.includes(` ${guardName} `) && line.endsWith(`${markName} ${pid}`);
  return processesOf(new Set(['sh']), isGuard).length > 0;
}

/** Resumes a postmaster whose guard was killed. One that somebody else has suspended is left alone. */
async function resumeAbandoned(root: string, postmaster: ProcessIdentity): Promise<void> {
  const mark = join(root, markName);
  if ((await readFile(mark, 'utf8').catch(() => null)) !== markOf(postmaster) || isGuarded(postmaster)) return;
  signal(postmaster, 'SIGCONT');
  await rm(mark, { force: true });
}

function markOf({ pid, startedTicks }: ProcessIdentity): string {
  return `${pid} ${startedTicks}\n`;
}
