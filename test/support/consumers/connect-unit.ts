import { readFile } from 'node:fs/promises';
import process from 'node:process';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import type { ClusterUnderTest } from '../cluster.ts';

export interface UnitOptions {
  /** Replaces the manual's port. */
  readonly port: number;
  readonly token: string;
  readonly logFile: string;
}

/** Runs the command of the unit `slotkeeper-connect` with the manual's `connect.env`. The suite `hosts` runs it under systemd. */
export async function startConnectUnit(
  { sandbox, consul }: ClusterUnderTest,
  { port, token, logFile }: UnitOptions,
): Promise<SandboxProcess> {
  const command = await findIn('scripts/package/slotkeeper-connect.service', /^ExecStart=\S+ (.*)$/m);
  const options = await findIn('docs/consumers.md', /`OPTIONS=([^`]+)`/);
  const words = command.replace('$OPTIONS', options.replace(/:\d+/, `:${port}`)).split(' ');
  return sandbox.spawn({
    name: 'slotkeeper-connect',
    command: process.execPath,
    args: [slotkeeperScript(), ...words],
    env: { CONSUL_HTTP_ADDR: consul.url, CONSUL_HTTP_TOKEN: token },
    logFile,
  });
}

async function findIn(file: string, pattern: RegExp): Promise<string> {
  const [, found] = pattern.exec(await readFile(new URL(`../../../${file}`, import.meta.url), 'utf8')) ?? [];
  if (found === undefined) throw new Error(`${file} has nothing like ${String(pattern)}`);
  return found;
}
