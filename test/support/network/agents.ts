import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import type { Patroni } from '../patroni/fetch.ts';
import type { Member } from './hosts.ts';
import { programPid, signalProgram, type Program } from './machine.ts';
import type { Network } from './network.ts';

export const bin = fileURLToPath(new URL('../../../dist/bin.js', import.meta.url));

export function slotkeeper(...args: readonly string[]): Program {
  return node(bin, ...args);
}

function node(file: string, ...args: readonly string[]): Program {
  return { command: process.execPath, args: [file, ...args], reads: [file] };
}

function python({ python: command, modules }: Patroni, ...args: readonly string[]): Program {
  return { command, args, reads: [modules], env: { PYTHONPATH: modules, PYTHONDONTWRITEBYTECODE: '1' } };
}

/** Each is a `dist/bin.js`. */
interface Builds {
  readonly first: string;
  /** What an upgrade installs. */
  readonly current: string;
}

/** The agents of the three members: slotkeeper, or Patroni in its place. */
export class Agents {
  readonly #network: Network;
  readonly #patroni: Patroni | null;
  readonly #builds: Builds;
  readonly #upgraded = new Set<Member>();
  readonly #suspended = new WeakSet<SandboxProcess>();
  readonly #onCrash: (text: string) => void;
  readonly #running = new Map<Member, SandboxProcess>();

  constructor(network: Network, patroni: Patroni | null, onCrash: (text: string) => void, builds: Builds) {
    this.#builds = builds;
    this.#network = network;
    this.#patroni = patroni;
    this.#onCrash = onCrash;
  }

  /** Starts the agent, or resumes a suspended one. */
  async start(member: Member): Promise<void> {
    if (this.#running.get(member)?.running === true) return this.signal(member, 'SIGCONT');
    const file = this.#upgraded.has(member) ? this.#builds.current : this.#builds.first;
    const program =
      this.#patroni === null
        ? { ...node(file, 'agent', 'agent.yml'), reads: [file, bin] }
        : python(this.#patroni, '-m', 'patroni', 'agent.yml');
    const started = await this.#network.spawn(member, 'agent', program);
    this.#running.set(member, started);
    void started.exited.then(({ code, signal }) => {
      if (this.#running.get(member) !== started || !this.#network.isOn(member)) return;
      this.#onCrash(`the agent of ${member} exited with ${String(code ?? signal)}`);
    });
  }

  async stop(member: Member, signal: NodeJS.Signals): Promise<void> {
    const running = this.#running.get(member);
    if (running === undefined) return;
    this.#running.delete(member);
    await signalProgram(running, signal);
    const timer = setTimeout(() => {
      this.#onCrash(`the agent of ${member} still ran 120 s after ${signal}`);
      void signalProgram(running, 'SIGKILL');
    }, 120_000);
    await running.exited;
    clearTimeout(timer);
  }

  async signal(member: Member, signal: NodeJS.Signals): Promise<void> {
    const running = this.#running.get(member);
    if (running === undefined) return;
    if (signal === 'SIGSTOP') this.#suspended.add(running);
    if (signal === 'SIGCONT') this.#suspended.delete(running);
    await signalProgram(running, signal);
  }

  /** Whether the agent's process exists and is not suspended. */
  isActive(member: Member): boolean {
    const running = this.#running.get(member);
    return running?.running === true && !this.#suspended.has(running);
  }

  /** The member's next agent is of the current build. */
  install(member: Member): void {
    this.#upgraded.add(member);
  }

  /** Replaces an active agent as docs/upgrade-slotkeeper.md describes. */
  async replace(member: Member): Promise<void> {
    await this.stop(member, 'SIGUSR2');
    await this.start(member);
  }

  /** Leaves the agent to itself, on a host that is no longer the member's. */
  abandon(member: Member): void {
    this.#running.delete(member);
  }

  async pid(member: Member): Promise<number | undefined> {
    const running = this.#running.get(member);
    return running === undefined ? undefined : programPid(running);
  }

  /** An operator's command for `slotkeeper` or `patronictl`. */
  command(words: readonly string[]): Program {
    if (this.#patroni === null) return slotkeeper(...words, '--config', 'agent.yml');
    return python(this.#patroni, '-c', 'from patroni.ctl import ctl; ctl()', '-c', 'agent.yml', ...words);
  }
}
