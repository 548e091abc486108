// An operator who has a shell on each host, Consul's own program, and the manual.

import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { slotkeeperScript, type SandboxMember } from '../../sandbox/cluster.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { run } from '../../sandbox/run.ts';
import type { ClusterUnderTest } from '../cluster.ts';
import type { ServiceCheck } from '../services.ts';
import { commandsIn, typeOn } from '../typed-fix.ts';

export interface Tokens {
  readonly agent: string;
  readonly reader: string;
}

export interface Hint {
  readonly member: string | null;
  readonly subject: string;
  readonly state: string;
  readonly found: string;
  readonly advice: string | null;
}

/** The commands that a page of the manual shows as blocks and that match `pattern`; at least one. */
export async function commandsOfPage(page: string, pattern: RegExp): Promise<readonly string[]> {
  const text = await readFile(new URL(`../../../docs/${page}`, import.meta.url), 'utf8');
  const commands = [...text.matchAll(/^ {4,}(\S.*)$/gm)]
    .map(([, line = '']) => line)
    .filter((line) => pattern.test(line));
  if (commands.length === 0) throw new Error(`docs/${page} has no command like ${String(pattern)}`);
  return commands;
}

export class Operator {
  readonly #cluster: ClusterUnderTest;
  readonly #programs: string;
  readonly #typed = new Set<string>();

  private constructor(cluster: ClusterUnderTest, programs: string) {
    this.#cluster = cluster;
    this.#programs = programs;
  }

  static async of(cluster: ClusterUnderTest): Promise<Operator> {
    const programs = await cluster.sandbox.makeFolder('programs');
    const commands = { slotkeeper: [process.execPath, slotkeeperScript()], consul: [(await findConsul()).file] };
    for (const [name, words] of Object.entries(commands)) {
      const script = `#!/bin/sh\nexec ${words.map((word) => `'${word}'`).join(' ')} "$@"\n`;
      await writeFile(join(programs, name), script, { mode: 0o755 });
    }
    return new Operator(cluster, programs);
  }

  /** Runs a command line on a member's host, and resolves to what it prints. */
  type({ agent, consul }: SandboxMember, command: string, token = ''): Promise<string> {
    const env = {
      PATH: `${this.#programs}:${process.env['PATH'] ?? ''}`,
      PATRONICTL_CONFIG_FILE: agent.configFile,
      CONSUL_HTTP_ADDR: token === '' ? undefined : consul.url,
      CONSUL_HTTP_TOKEN: token === '' ? undefined : token,
    };
    return run('bash', ['-o', 'pipefail', '-c', command], { env, cwd: dirname(agent.configFile) });
  }

  /** Creates both tokens with the commands of the manual. */
  async createTokens(member: SandboxMember): Promise<Tokens> {
    const printed: string[] = [];
    const pattern = /^(?:slotkeeper policy|consul acl token create)/;
    for (const command of await commandsOfPage('observe-a-cluster.md', pattern))
      printed.push(await this.type(member, command, this.#cluster.consul.token));
    const [agent = '', reader = ''] = [...printed.join('').matchAll(/SecretID: +(\S+)/g)].map(([, secret]) => secret);
    return { agent, reader };
  }

  /** The checks that the manual's `consul watch` shows. */
  async watch(member: SandboxMember, token: string): Promise<readonly ServiceCheck[]> {
    const [command = ''] = await commandsOfPage('alerts.md', /^consul watch/);
    const checks = JSON.parse(await this.type(member, command, token)) as readonly ServiceCheck[];
    // Beside Patroni the service also has a role check.
    return checks.filter(({ CheckID }) => CheckID.endsWith(':slots'));
  }

  /** The notes, warnings and errors of `doctor` on a member's host. */
  async doctor(member: SandboxMember): Promise<readonly Hint[]> {
    const printed = await this.type(member, 'slotkeeper doctor --json || test $? = 1');
    return (JSON.parse(printed) as { findings: readonly Hint[] }).findings.filter(
      ({ state, advice }) => state !== 'ok' || advice !== null,
    );
  }

  /** Runs `doctor` on each host and types the first command of each hint, once, with its reload. Resolves to all that it reported. */
  async followHints(): Promise<readonly Hint[]> {
    const all: Hint[] = [];
    for (const member of this.#cluster.members.values()) {
      const hints = await this.doctor(member);
      all.push(...hints);
      for (const { advice } of hints.filter((hint) => hint.member === null || hint.member === member.name)) {
        const [command, next] = commandsIn(advice ?? '');
        if (command === undefined || this.#typed.has(`${member.name} ${command}`)) continue;
        this.#typed.add(`${member.name} ${command}`);
        await typeOn(this.#cluster.sandbox, member, command);
        if (next === 'SELECT pg_reload_conf();') await typeOn(this.#cluster.sandbox, member, next);
      }
    }
    return all;
  }

  /** The URL of the primary, as a client with the readers' token finds it in Consul; null = there is none. */
  async primaryUrl(token: string): Promise<string | null> {
    const answer = await fetch(`${this.#cluster.consul.url}/v1/health/service/shop?passing&tag=primary`, {
      headers: { 'X-Consul-Token': token },
    });
    const [found] = (await answer.json()) as readonly { Service: { Port: number } }[];
    return found === undefined ? null : `postgres://postgres@127.0.0.1:${found.Service.Port}/postgres`;
  }
}
