import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { constants } from 'node:os';

// Read at once and not in the background: /proc needs no disk, and a disk that hangs must not keep a fence waiting.

/** A process. The number alone is not enough, because another process may have it by the time of the signal. */
export interface ProcessIdentity {
  readonly pid: number;
  /** When it began, in clock ticks since the machine's start; empty if the system has no /proc. */
  readonly startedTicks: string;
}

interface Stat {
  /** The first 15 characters of the program's name. */
  readonly program: string;
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly cpuTicks: number;
  readonly startedTicks: string;
}

/** Without /proc, processes can be neither listed nor inspected. */
export const hasProc = process.platform === 'linux';

/**
 * Whether /proc belongs to our PID namespace. Otherwise, as after `unshare --pid` without a new mount, its numbers are not
 * those that a signal would reach, and no process counts as visible.
 */
export const isOwnTable = hasProc && targetOf('/proc/self') === String(process.pid);

/** The process with that number; null = there is none, or only a zombie. */
export function processWith(pid: number): ProcessIdentity | null {
  if (!hasProc) return pid > 0 && isThere(pid) ? { pid, startedTicks: '' } : null;
  const stat = statOf(pid);
  return stat === null || isDead(stat) ? null : { pid, startedTicks: stat.startedTicks };
}

export function isAlive(identity: ProcessIdentity): boolean {
  return processWith(identity.pid)?.startedTicks === identity.startedTicks;
}

/** Whether it can still execute its program. With SIGKILL pending it cannot, even if a system call never returns. */
export function canRun(identity: ProcessIdentity): boolean {
  const isKilled = isPending(identity, 'SIGKILL');
  return isAlive(identity) && !isKilled;
}

/** Whether the signal was sent to the process and has not been delivered yet. */
export function isPending({ pid }: ProcessIdentity, name: NodeJS.Signals): boolean {
  const masks = [...textOf(`/proc/${pid}/status`).matchAll(/^(?:Sig|Shd)Pnd:\s*([0-9a-f]+)$/gm)];
  const bit = 1n << BigInt(constants.signals[name] - 1);
  return masks.some(([, mask = '0']) => (BigInt(`0x${mask}`) & bit) !== 0n);
}

/** What a process has done since its start. A counter that may not be read is 0. */
export interface ProcessUsage {
  /** As in ps(1): R runnable, S sleeping, D in uninterruptible I/O, T or t suspended. */
  readonly state: string;
  readonly cpuTicks: number;
  /** How often it has gone to sleep, and so how often it has run. */
  readonly sleeps: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** Null = the process is gone, or the system has no /proc. */
export function usageOf(pid: number): ProcessUsage | null {
  const stat = statOf(pid);
  if (stat === null) return null;
  const text = textOf(`/proc/${pid}/status`) + textOf(`/proc/${pid}/io`);
  const counter = (line: RegExp): number => Number(line.exec(text)?.[1] ?? 0);
  return {
    state: stat.state,
    cpuTicks: stat.cpuTicks,
    sleeps: counter(/^voluntary_ctxt_switches:\s*(\d+)/m),
    readBytes: counter(/^rchar: (\d+)/m),
    writtenBytes: counter(/^wchar: (\d+)/m),
  };
}

export function isSame(a: ProcessIdentity | null, b: ProcessIdentity | null): boolean {
  return a?.pid === b?.pid && a?.startedTicks === b?.startedTicks;
}

/** A child of this process that was just spawned. It may have ended already, but keeps its number until it is collected. */
export function spawnedWith(pid: number): ProcessIdentity {
  return { pid, startedTicks: statOf(pid)?.startedTicks ?? '' };
}

/** Whether its number now belongs to another process. */
export function isNumberReused({ pid, startedTicks }: ProcessIdentity): boolean {
  return (statOf(pid)?.startedTicks ?? startedTicks) !== startedTicks;
}

/** The real user of the process, zombie or thread with that number; null = there is none, or the system does not say. */
export function userOf(pid: number): number | null {
  const uid = statOf(pid) === null ? undefined : /^Uid:\s*(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1];
  return uid === undefined ? null : Number(uid);
}

/** Null = the process is gone. */
export function parentOf(pid: number): number | null {
  return statOf(pid)?.parent ?? null;
}

/** The file that its standard error goes to; null = it cannot be read. */
export function errorOutputOf(pid: number): string | null {
  return targetOf(`/proc/${pid}/fd/2`);
}

/** When it began, in milliseconds since 1970; null = it has ended, or the system does not say. */
export function startedAtWallMs(pid: number): number | null {
  const ticks = statOf(pid)?.startedTicks;
  const boot = /^btime (\d+)$/m.exec(textOf('/proc/stat'))?.[1];
  if (ticks === undefined || boot === undefined) return null;
  const ticksPerSecond = 100;
  return (Number(boot) + Number(ticks) / ticksPerSecond) * 1_000;
}

/** Members of a process group that run. */
export function membersOf(group: number): readonly ProcessIdentity[] {
  return everyProcess()
    .filter(({ stat }) => stat.group === group)
    .map(({ pid, stat }) => ({ pid, startedTicks: stat.startedTicks }));
}

export function childrenOf(parent: Pick<ProcessIdentity, 'pid'>): readonly ProcessIdentity[] {
  return everyProcess()
    .filter(({ stat }) => stat.parent === parent.pid)
    .map(({ pid, stat }) => ({ pid, startedTicks: stat.startedTicks }));
}

/** The first 15 characters of the program's name; empty for a process that is gone. */
export function programOf(pid: number): string {
  return statOf(pid)?.program ?? '';
}

export function processesNamed(program: RegExp): readonly ProcessIdentity[] {
  return everyProcess()
    .filter(({ stat }) => program.test(stat.program))
    .map(({ pid, stat }) => ({ pid, startedTicks: stat.startedTicks }));
}

/** The groups that decide about the access of the process to files. */
export function groupsOf(pid: number): readonly number[] {
  const lines = textOf(`/proc/${pid}/status`).match(/^(Gid|Groups):.*/gm) ?? [];
  return (lines.join().match(/\d+/g) ?? []).map(Number);
}

/** Whether the process is in our mount namespace, so that a path means the same to both. */
export function sharesMounts(pid: number): boolean {
  return targetOf(`/proc/${pid}/ns/mnt`) === targetOf('/proc/self/ns/mnt');
}

/** Whether the process is in our network namespace, so that a port means the same to both. */
export function sharesNetwork(pid: number): boolean {
  return targetOf(`/proc/${pid}/ns/net`) === targetOf('/proc/self/ns/net');
}

/** Processes of these programs whose command line, arguments separated by spaces, is as wanted. */
export function processesOf(
  programs: ReadonlySet<string>,
  isWanted: (commandLine: string) => boolean,
): readonly ProcessIdentity[] {
  return everyProcess()
    .filter(({ pid, stat }) => programs.has(stat.program) && isWanted(commandLineOf(pid)))
    .map(({ pid, stat }) => ({ pid, startedTicks: stat.startedTicks }));
}

/** Null = it cannot be read. */
export function workingDirectoryOf(pid: number): string | null {
  return targetOf(`/proc/${pid}/cwd`);
}

function targetOf(link: string): string | null {
  try {
    return readlinkSync(link);
  } catch {
    return null;
  }
}

let knownBootId: string | null = null;

/** Identifies the present boot of the machine, with which the monotonic clock begins. Empty if there is no /proc. */
export function bootId(): string {
  knownBootId ??= readBootId();
  return knownBootId;
}

function readBootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch {
    return '';
  }
}

function everyProcess(): readonly { readonly pid: number; readonly stat: Stat }[] {
  if (!isOwnTable) return [];
  return readdirSync('/proc').flatMap((name) => {
    const pid = Number(name);
    const stat = Number.isInteger(pid) ? statOf(pid) : null;
    return stat === null || isDead(stat) ? [] : [{ pid, stat }];
  });
}

/** A zombie. In a container without an init process it may stay for ever. */
function isDead({ state }: Stat): boolean {
  return state === 'Z' || state === 'X';
}

function statOf(pid: number): Stat | null {
  if (!isOwnTable) return null;
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The program's name is in parentheses and may hold anything, spaces and parentheses included.
    const nameEnd = text.lastIndexOf(')');
    const fields = text.slice(nameEnd + 2).split(' ');
    const [state = 'X', parent = '0', group = '0'] = fields;
    return {
      program: text.slice(text.indexOf('(') + 1, nameEnd),
      state,
      parent: Number(parent),
      group: Number(group),
      cpuTicks: Number(fields[11]) + Number(fields[12]),
      startedTicks: fields[19] ?? '',
    };
  } catch {
    return null;
  }
}

/** The command line or title, with spaces between its words; empty for a process that is gone. */
export function commandLineOf(pid: number): string {
  return textOf(`/proc/${pid}/cmdline`).replaceAll('\0', ' ').trim();
}

/** The words of the command line, beginning with the program; none for a process that is gone. */
export function argumentsOf(pid: number): readonly string[] {
  return textOf(`/proc/${pid}/cmdline`).split('\0').slice(0, -1);
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function isThere(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM: it is there, and another user's.
    return codeOf(error) === 'EPERM';
  }
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : null;
}
