// A machine is a set of anonymous namespaces (network, PID, mount, IPC) that one process holds. When that process dies, the kernel
// kills everything inside and frees the interfaces, firewall rules, mounts and shared memory. The sandbox kills it on close, and the
// sandbox's reaper does after a crash. Nothing has a global name, so labs cannot collide.

import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { asServerUser, resolveCommand } from '../../sandbox/server-user.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { eventually } from '../eventually.ts';

export interface Program {
  readonly command: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The user who runs PostgreSQL, by default. */
  readonly user?: 'root';
  /** What that user must be able to read. */
  readonly reads?: readonly string[];
}

/** Process 1. It collects orphans while it waits. $1 is the sandbox's folder, by which the reaper recognizes the process. $2 is the machine's. */
const init = `set -e
mount -t tmpfs shm /dev/shm
mount --bind "$1/hosts" /etc/hosts
mount --bind "$2/resolv.conf" /etc/resolv.conf
mount --bind "$2/boot_id" /proc/sys/kernel/random/boot_id
echo booted
sleep infinity & wait`;

const packageOf = {
  ip: 'iproute2',
  nft: 'nftables',
  unshare: 'util-linux',
  nsenter: 'util-linux',
  setpriv: 'util-linux',
};
const namespaces = ['--net', '--pid', '--mount', '--ipc'];

export async function requireNamespaces(): Promise<void> {
  if (process.getuid?.() !== 0) throw new Error('the network lab must run as root on Linux');
  for (const [command, name] of Object.entries(packageOf)) {
    if (resolveCommand(command) === undefined)
      throw new Error(`the network lab needs ${command} on PATH: install ${name}`);
  }
  await run('unshare', [...namespaces, '--fork', '--mount-proc', 'nft', 'add table ip lab']).catch((cause: unknown) => {
    throw new Error('the network lab needs CAP_SYS_ADMIN, CAP_NET_ADMIN and a kernel with nftables', { cause });
  });
}

/** Searches upward from the parent's id. Reading every process would delay a fault by seconds on a busy machine. */
function childOf(parent: number): number | undefined {
  const pids = readdirSync('/proc')
    .map(Number)
    .filter(Number.isInteger)
    .sort((a, b) => a - b);
  return [...pids.filter((pid) => pid > parent), ...pids.filter((pid) => pid < parent)].find((pid) => {
    try {
      return readFileSync(`/proc/${pid}/status`, 'utf8').includes(`\nPPid:\t${parent}\n`);
    } catch {
      return false;
    }
  });
}

/** The program behind a process that `Machine.spawn` returned, which is only its `nsenter`. */
export async function programPid(started: SandboxProcess): Promise<number | undefined> {
  while (started.running) {
    const pid = childOf(started.pid);
    if (pid !== undefined) return pid;
    await delay(10);
  }
  return undefined;
}

export async function signalProgram(started: SandboxProcess, signal: NodeJS.Signals): Promise<void> {
  const pid = await programPid(started);
  if (pid !== undefined) signalProcess(pid, signal);
  // nsenter suspends itself together with its program.
  if (signal !== 'SIGSTOP') started.thaw();
}

export class Machine {
  readonly #sandbox: Sandbox;
  readonly #folder: string;
  readonly #holder: SandboxProcess;
  readonly #pid: number;
  readonly #started: SandboxProcess[] = [];

  private constructor(sandbox: Sandbox, folder: string, holder: SandboxProcess, pid: number) {
    this.#pid = pid;
    this.#sandbox = sandbox;
    this.#folder = folder;
    this.#holder = holder;
  }

  /** The sandbox's folder must contain `hosts`. Programs start in `folder`. `resolver` is the text of resolv.conf. */
  static async boot(sandbox: Sandbox, folder: string, resolver: string): Promise<Machine> {
    const logFile = join(folder, 'boot.log');
    await rm(logFile, { force: true });
    await writeFile(join(folder, 'resolv.conf'), resolver);
    await writeFile(join(folder, 'boot_id'), `${randomUUID()}\n`);
    const args = [...namespaces, '--kill-child', '--mount-proc', 'bash', '-c', init, 'init', sandbox.folder, folder];
    const holder = await sandbox.spawn({ name: 'init', command: 'unshare', args, logFile });
    await eventually(async () => !holder.running || (await holder.logTail(1)) === 'booted', {
      what: `the namespaces of ${folder}`,
      timeoutMs: 60_000,
    });
    const pid = await programPid(holder);
    if (pid === undefined) throw new Error(`cannot create the namespaces of ${folder}: ${await holder.logTail()}`);
    return new Machine(sandbox, folder, holder, pid);
  }

  /** The machine's process 1, as numbered outside. */
  get pid(): number {
    if (!this.#holder.running) throw new Error(`the machine ${this.#folder} is off`);
    return this.#pid;
  }

  /** Runs a shell script in the network namespace alone. */
  configure(script: string): Promise<string> {
    return run('nsenter', [`--target=${this.pid}`, '--net', 'sh', '-ec', script]);
  }

  async spawn(program: Program, logFile: string): Promise<SandboxProcess> {
    const args = this.#enter(program);
    const started = await this.#sandbox.spawn({ name: program.command, command: 'nsenter', args, logFile });
    this.#started.push(started);
    return started;
  }

  run(program: Program, timeoutMs = 120_000): Promise<string> {
    return run('nsenter', this.#enter(program), { timeoutMs });
  }

  async halt(): Promise<void> {
    signalProcess(this.pid, 'SIGKILL');
    for (const started of this.#started) started.thaw();
    await Promise.all([this.#holder, ...this.#started].map(({ exited }) => exited));
  }

  /** The environment is cleared, so that the caller's CONSUL_*, PG* and proxy variables have no effect. */
  #enter(program: Program): string[] {
    const { command, args } =
      program.user === 'root' ? program : asServerUser(program.command, program.args, program.reads);
    const env = { PATH: process.env['PATH'] ?? '', HOME: this.#folder, LANG: 'C.UTF-8', ...program.env };
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    return [`--target=${this.pid}`, ...namespaces, 'env', '-i', '-C', this.#folder, ...variables, command, ...args];
  }
}
