import { spawn } from 'node:child_process';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { storedFiles } from '../../domain/stored-files.ts';
import { bounded } from '../../process/bounded.ts';
import {
  childrenOf,
  hasProc,
  parentOf,
  type ProcessIdentity,
  processesOf,
  usageOf,
} from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';
import { type DataDirectory, ownershipOf } from '../files/data-directory.ts';
import { writeSynced } from '../files/durable-file.ts';
import { resumeWrappers, wrappersOf } from './wrappers.ts';

const guardName = 'slotkeeper-barrier';
/** Names the postmaster whose processes may be suspended, for the case that the guard is killed together with its parent. */
const markName = storedFiles.barrier.name;
const readMs = 300;
const beatMs = 500;
const silenceSeconds = 10;

/**
 * The guard sends every SIGSTOP itself, so nothing is ever suspended without a process that will resume it. It reads lines of
 * `pid:start` and answers each with the processes that it may not signal. It resumes all of them when its input ends or falls
 * silent, that is, when its parent has finished, died or hangs. Before each signal it compares the start time, which is the
 * 20th field after the program's name. Last it resumes the wrappers that have stopped with the postmaster.
 */
const guardScript = `trap : HUP INT QUIT TERM PIPE
same() { read -r stat < "/proc/\${1%:*}/stat" && set -- "\${1#*:}" \${stat##*) } && [ "\${21}" = "$1" ]; }
held=' '
while line=$(exec timeout ${silenceSeconds} sh -c 'read -r line && echo "$line"'); do
  refused=
  for each in $line; do
    case $held in *" $each "*) ;; *) held="$held$each " ;; esac
    if same "$each"; then kill -STOP "\${each%:*}" || refused="$refused \${each%:*}"; fi
  done
  [ -z "$line" ] || echo $refused
done
for each in $held; do same "$each" && kill -CONT "\${each%:*}"; done
[ "$held" = ' ' ] || for each in $wrappers; do
  same "$each" || break
  case \${stat##*) } in T*) kill -CONT "\${each%:*}" ;; *) break ;; esac
done
[ "$held" = ' ' ] || rm -f -- "$1"`;

/** Suspends processes of one server. */
export interface Guard {
  /** Resolves once each has been sent SIGSTOP. Throws if that is not permitted, or the guard has ended. One call at a time. */
  readonly suspend: (processes: readonly ProcessIdentity[]) => Promise<void>;
  /** Resumes them all. Resolves to the wrappers that this user may not resume. May be called repeatedly. */
  readonly end: () => Promise<readonly ProcessIdentity[]>;
}

/** The kernel discards a SIGSTOP for the first process of the sender's own PID namespace, and reports success. */
export const firstProcess = {
  pid: 1,
  what: 'the postmaster is process 1, which Linux does not suspend',
  fix: "start the server's container with an init process (Docker: --init; Kubernetes: shareProcessNamespace: true)",
} as const;

/** Throws if the server's processes cannot be suspended, or another guard is at work on them. */
export async function startGuard(directory: DataDirectory, postmaster: ProcessIdentity): Promise<Guard> {
  if (!hasProc) throw new Error('the write barrier requires Linux');
  if (postmaster.pid === firstProcess.pid) throw new Error(`${firstProcess.what}; ${firstProcess.fix}`);
  // This guard will remove the mark, and resume only what it has suspended itself.
  await resumeAbandoned(directory.root, postmaster);
  const mark = join(directory.root, markName);
  const wrappers = wrappersOf(postmaster);
  const guard = spawn('/bin/sh', ['-c', guardScript, guardName, mark, String(postmaster.pid)], {
    detached: true,
    cwd: '/',
    env: { PATH: `/usr/bin:/bin:${process.env['PATH'] ?? '/usr/local/bin'}`, wrappers: lineOf(wrappers) },
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const ended = new Promise<void>((resolve) => guard.once('exit', () => resolve()).once('error', () => resolve()));
  // EPIPE only means that the guard has ended.
  guard.stdin.on('error', () => undefined);
  const answers = createInterface({ input: guard.stdout })[Symbol.asyncIterator]();
  const beats = setInterval(() => guard.stdin.write('\n'), beatMs);
  const end = async (): Promise<readonly ProcessIdentity[]> => {
    clearInterval(beats);
    guard.stdin.end();
    await ended;
    await resumeAbandoned(directory.root, postmaster);
    // A wrapper would resume a postmaster that another guard holds.
    return isSuspended(postmaster) ? [] : resumeWrappers(wrappers);
  };
  const suspend = async (processes: readonly ProcessIdentity[]): Promise<void> => {
    if (processes.length === 0) return;
    guard.stdin.write(`${lineOf(processes)}\n`);
    const answer = await Promise.race([answers.next(), ended.then(() => null)]);
    if (answer === null || answer.done === true) throw new Error('the guard process has ended');
    if (answer.value !== '') throw new Error(`no permission to suspend process ${answer.value}`);
  };
  try {
    // Only after the start of this one, so that of two at once at least one sees the other. A subshell looks like its parent.
    if (guardsOf(postmaster).some(({ pid }) => ![pid, parentOf(pid) ?? guard.pid].includes(guard.pid)))
      throw new Error('another promotion of this server is in progress');
    await writeSynced(mark, markOf(postmaster), await ownershipOf(directory));
    return { suspend, end };
  } catch (error) {
    await end();
    throw error;
  }
}

function lineOf(processes: readonly ProcessIdentity[]): string {
  return processes.map(({ pid, startedTicks }) => `${pid}:${startedTicks}`).join(' ');
}

export function resume(processes: readonly ProcessIdentity[]): void {
  for (const each of processes) signal(each, 'SIGCONT');
}

export function isSuspended({ pid }: ProcessIdentity): boolean {
  return usageOf(pid)?.state === 'T';
}

/** Whether the postmaster is suspended for a promotion, and so not hung. Resumes it if its guard was killed. */
export async function isHeldByBarrier(root: string, postmaster: ProcessIdentity | null): Promise<boolean> {
  if (postmaster === null || !isSuspended(postmaster)) return false;
  if (guardsOf(postmaster).length > 0) return true;
  await bounded(readMs, resumeAbandoned(root, postmaster));
  return false;
}

function guardsOf({ pid }: ProcessIdentity): readonly ProcessIdentity[] {
  const isGuard = (line: string): boolean => line.includes(` ${guardName} `) && line.endsWith(`${markName} ${pid}`);
  return processesOf(new Set(['sh']), isGuard);
}

/** Resumes the processes of a server whose guard was killed. A server that somebody else has suspended is left alone. */
export async function resumeAbandoned(root: string, postmaster: ProcessIdentity): Promise<void> {
  const mark = join(root, markName);
  if ((await readFile(mark, 'utf8').catch(() => null)) !== markOf(postmaster)) return;
  if (guardsOf(postmaster).length > 0) return;
  resume([postmaster, ...childrenOf(postmaster)]);
  await resumeWrappers(wrappersOf(postmaster));
  await rm(mark, { force: true });
}

function markOf({ pid, startedTicks }: ProcessIdentity): string {
  return `${pid} ${startedTicks}\n`;
}
