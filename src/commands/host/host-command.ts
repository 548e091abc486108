// What `rejoin` and `demote` have in common.

import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { openPorts, type RealPorts } from '../../agent/ports.ts';
import { promotesItself } from '../../cluster/members.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { scopeKeys } from '../../consul/keys.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { lockOnHost } from '../../process/alone.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { waitForKeys } from '../waiting.ts';
import { hostServer } from './host-server.ts';

export interface HostOptions extends AgentFileOptions {
  readonly dryRun: boolean;
  readonly force: boolean;
  readonly json: boolean;
}

export interface Host {
  readonly config: AgentConfig;
  readonly ports: RealPorts;
  readonly work: ManagedContext;
  /** As they were when the command began. */
  readonly keys: ClusterKeys;
  /** Resolves to the keys once `isEnough` holds for them, or after `timeoutMs`. */
  readonly awaitKeys: (timeoutMs: number, isEnough: (keys: ClusterKeys) => boolean) => Promise<ClusterKeys>;
  /** Prints a line of progress, which never mixes with JSON. */
  readonly say: (line: string) => void;
  readonly stop: AbortSignal;
}

/** `instead`: the commands that do this work in the other modes. */
export async function onHost<T>(
  options: HostOptions,
  terminal: Terminal,
  instead: Readonly<Record<'beside' | 'manage', string>>,
  act: (host: Host) => Promise<T>,
): Promise<T> {
  const config = await agentConfig(options, terminal);
  const managed = new UsageError(`with ha: manage the agents start and stop the servers; ${instead.manage}`);
  if (config.ha === 'manage') throw managed;
  if (config.ha === 'beside') throw new UsageError(`Patroni runs this cluster; ${instead.beside}`);
  const { stop } = terminal;
  const ports = openPorts(config);
  const reading = { consul: ports.consul, names: scopeKeys(config.namespace, config.scope) };
  const awaitKeys: Host['awaitKeys'] = (timeoutMs, isEnough) =>
    waitForKeys(reading, timeoutMs, stop, (seen) => ({ isEnough: isEnough(seen), seen }));
  const unlock = await lockData(config.postgresql.dataDir);
  try {
    const keys = await awaitKeys(0, () => true);
    if (promotesItself(keys)) throw managed;
    const work = await hostServer(config);
    return await act({ config, ports, work, keys, awaitKeys, say: options.json ? terminal.err : terminal.out, stop });
  } finally {
    unlock();
    ports.consul.close();
    await ports.server.close();
  }
}

/** A second command would take the first one's work for an interrupted one. */
async function lockData(dataDir: string): Promise<() => void> {
  const unlock = await lockOnHost(createHash('sha256').update(resolve(dataDir)).digest('hex'), 0);
  if (unlock === null) throw new Error(`another rejoin or demote is working on ${dataDir}`);
  return unlock;
}
