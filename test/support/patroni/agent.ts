import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { editFile } from '../member-file.ts';
import type { Patroni } from './fetch.ts';

/** What looks after a member's server. Both kinds read the same file, and answer at the same address. */
export interface Manager {
  start(): Promise<void>;
  stop(): Promise<void>;
  kill(): Promise<void>;
  log(): Promise<string>;
}

/** A Patroni for the member's server, with the file of its slotkeeper. */
export function patroniOf(
  sandbox: Sandbox,
  { python, modules }: Patroni,
  { name, agent }: SandboxMember,
): Manager & { pid(): number | undefined } {
  const logFile = join(dirname(agent.configFile), 'patroni.log');
  let running: SandboxProcess | null = null;
  return {
    start: async () => {
      running = await sandbox.spawn({
        name: `patroni-${name}`,
        command: python,
        args: ['-m', 'patroni', agent.configFile],
        logFile,
        user: 'server',
        reads: [modules, slotkeeperScript()],
        env: { PYTHONPATH: modules, PYTHONDONTWRITEBYTECODE: '1' },
      });
    },
    stop: async () => {
      await running?.stop(60_000);
    },
    kill: async () => {
      await running?.kill();
    },
    pid: () => running?.pid,
    log: () => readFile(logFile, 'utf8').catch(() => ''),
  };
}

/** Patroni asks for an account for replication, which it makes at the bootstrap. */
export function writeCommonFile(member: SandboxMember): Promise<void> {
  return editFile(member, ({ postgresql }) => {
    postgresql.authentication['replication'] = { username: 'replicator', password: 'replicator' };
  });
}
