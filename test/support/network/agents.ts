import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import type { Patroni } from '../patroni/fetch.ts';
import type { Member } from './hosts.ts';
import { programPid, signalProgram, type Program } from './machine.ts';
import type { Network } from './network.ts';

const bin = fileURLToPath(new URL('../../../dist/bin.js', import.meta.url));

export function slotkeeper(...args: readonly string[]): Program {
  return node(bin, ...args);
}

function node(file: string, ...args: readonly string[]): Program {
  return { command: process.execPath, args: [file, ...args], reads: [file] };
}

function python({ python: command, modules }: Patroni, ...args: readonly string[]): Program {
  return { command, args, reads: [modules], env: { PYTHONPATH: modules, PYTHONDONTWRITEBYTECODE: '1' } };
}

/** The agents of the three members: slotkeeper, or Patroni in its place. */
export class Agents {
  readonly #network: Network;
  readonly #patroni: Patroni | null;
  readonly #bin: string;
  readonly #onCrash: (text: string) => void;
  readonly #running = new Map<Member, SandboxProcess>();

  constructor(network: Network, patroni: Patroni | null, onCrash: (text: string) => void, agentBin: string = bin) {
    this.#bin = agentBin;
    this.#network = network;
    this.#patroni = patroni;
    this.#onCrash = onCrash;
  }

  /** Starts the agent, or resumes a suspended one. */
  async start(member: Member): Promise<void> {
    if (this.#running.get(member)?.running === true) return this.signal(member, 'SIGCONT');
    const program =
      this.#patroni === null
        ? node(this.#bin, 'agent', 'agent.yml')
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
    if (running !== undefined) await signalProgram(running, signal);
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
