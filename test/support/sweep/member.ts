// A server with its agent. The agent and the commands run as the server's user, as they do in production: root would read
// every unreadable file.

import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import process from 'node:process';
import { stringify } from 'yaml';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import type { Address } from '../../sandbox/consul-server.ts';
import { freePort } from '../../sandbox/ports.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';

export const program = resolve(process.env['SLOTKEEPER_TEST_PROGRAM'] || slotkeeperScript());

const commandWithinMs = 90_000;

export interface Ended {
  /** Null = it was killed, because it did not end in time. */
  readonly code: number | null;
  readonly output: string;
}

export interface Check {
  readonly Status: string;
  readonly Output: string;
}

export interface Member {
  readonly server: PostgresServer;
  readonly agent: SandboxProcess;
  /** The agent's answer to a REST request; null = it gives none. */
  readonly get: (path: string) => Promise<unknown>;
  /** The checks of the service `<scope>-slots`, of both members. */
  readonly checks: () => Promise<readonly Check[]>;
  /** Runs a command of the program under test with this member's configuration file. */
  readonly run: (...words: readonly string[]) => Promise<Ended>;
}

export async function startAgent(
  sandbox: Sandbox,
  server: PostgresServer,
  consul: Address,
  scope: string,
): Promise<Member> {
  const folder = await sandbox.makeFolder(`agent-${server.name}`, 'server');
  const file = join(folder, 'slotkeeper.yml');
  const rest = `127.0.0.1:${await freePort()}`;
  const address = `${server.host}:${server.port}`;
  const config = {
    scope,
    name: server.name,
    ha: 'observe',
    consul: { host: `${consul.host}:${consul.port}` },
    restapi: { listen: rest, connect_address: rest },
    postgresql: {
      listen: address,
      connect_address: address,
      data_dir: server.dataDir,
      bin_dir: server.binDir,
      authentication: { superuser: { username: 'keeper' } },
    },
  };
  await writeOwned(file, stringify(config));
  const spawn = (name: string, words: readonly string[]): Promise<SandboxProcess> =>
    sandbox.spawn({
      name,
      command: process.execPath,
      args: [program, ...words],
      logFile: join(folder, `${name}.log`),
      user: 'server',
      reads: [program],
      env: { TMPDIR: folder },
    });
  let commands = 0;
  return {
    server,
    agent: await spawn('agent', ['agent', file]),
    get: (path) =>
      fetch(`http://${rest}${path}`, { signal: AbortSignal.timeout(10_000) })
        .then((answer) => (answer.ok ? answer.json() : null))
        .catch(() => null),
    checks: async () => {
      const answer = await fetch(`http://${consul.host}:${consul.port}/v1/health/checks/${scope}-slots`);
      return (await answer.json()) as readonly Check[];
    },
    run: async (...words) => {
      commands += 1;
      const command = await spawn(`${commands}-${words[0]}`, [...words, '--config', file]);
      const timer = setTimeout(() => command.killGroup(), commandWithinMs);
      const { code } = await command.exited;
      clearTimeout(timer);
      return { code, output: (await readFile(command.logFile, 'utf8')).trim() };
    },
  };
}

/** The document that a command printed among its other lines; null = it printed none. */
export function documentIn({ output }: Ended): unknown {
  return JSON.parse(/^\{$.*^\}$/ms.exec(output)?.[0] ?? 'null');
}
