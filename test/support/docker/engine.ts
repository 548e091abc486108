import { existsSync } from 'node:fs';
import process from 'node:process';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { mayHaveDocker } from '../containers.ts';
import { startOwnEngine } from './own-engine.ts';

export interface Engine {
  /** False = the engine has no network beyond its own. */
  readonly mayPull: boolean;
  /** Makes ports that containers publish on 127.0.0.1 reachable there for this process. */
  readonly reach: (ports: readonly number[]) => Promise<void>;
  /** Registers a command that removes something when the sandbox closes. The last one runs first. */
  readonly atClose: (remove: () => Promise<unknown>) => void;
}

/** Long enough for an image build on a loaded machine. */
export const dockerMs = 900_000;

export function docker(...args: readonly string[]): Promise<string> {
  return run('docker', args, { timeoutMs: dockerMs });
}

/** This machine's Docker engine, or else one that ends with the sandbox. `docker` and testcontainers use it from then on. */
export async function openEngine(sandbox: Sandbox): Promise<Engine> {
  if (!(await hasLocalEngine())) {
    console.info('no Docker engine runs here; starting one in namespaces of its own');
    return startOwnEngine(sandbox);
  }
  const removals: (() => Promise<unknown>)[] = [];
  sandbox.atClose(async () => {
    for (const remove of removals) await remove().catch((error: unknown) => console.warn(error));
  });
  return { mayPull: true, reach: () => Promise.resolve(), atClose: (remove) => void removals.unshift(remove) };
}

async function hasLocalEngine(): Promise<boolean> {
  // The engine that runs this process's own container has other files and another loopback interface.
  const isOuter = existsSync('/.dockerenv') && process.env['DOCKER_HOST'] === undefined;
  if (isOuter || !mayHaveDocker()) return false;
  return docker('info').then(
    () => true,
    () => false,
  );
}
