import { writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { freePort } from '../../sandbox/ports.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { docker, type Engine } from './engine.ts';

/** Containers in a network of their own, where each is known by its short name. */
export class Site {
  readonly #sandbox: Sandbox;
  readonly #engine: Engine;
  readonly #network: string;
  readonly #containers: string[] = [];

  private constructor(sandbox: Sandbox, engine: Engine, name: string) {
    this.#sandbox = sandbox;
    this.#engine = engine;
    this.#network = `${basename(sandbox.folder)}-${name}`;
  }

  static async open(sandbox: Sandbox, engine: Engine, name: string): Promise<Site> {
    const site = new Site(sandbox, engine, name);
    await docker('network', 'create', site.#network);
    engine.atClose(() => docker('network', 'rm', site.#network));
    engine.atClose(() => site.removeContainers());
    return site;
  }

  /** The engine's name for a container. */
  idOf(name: string): string {
    return `${this.#network}-${name}`;
  }

  /** `args`: those of `docker run`, which may name another network. */
  async start(name: string, ...args: readonly string[]): Promise<void> {
    const hasNetwork = args.some((arg) => arg.startsWith('--network='));
    const network = hasNetwork ? [] : [`--network=${this.#network}`, `--network-alias=${name}`, `--hostname=${name}`];
    this.#containers.push(name);
    await docker('run', '--detach', '--name', this.idOf(name), ...network, ...args);
  }

  exec(name: string, ...command: readonly string[]): Promise<string> {
    return docker('exec', this.idOf(name), ...command);
  }

  log(name: string): Promise<string> {
    return run('sh', ['-c', 'docker logs "$0" 2>&1', this.idOf(name)]);
  }

  async printLogs(): Promise<void> {
    for (const name of this.#containers)
      console.info(`--- ${name}\n${(await this.log(name).catch(String)).split('\n').slice(-40).join('\n')}`);
  }

  /** A free port on 127.0.0.1, and the option that publishes a container's port there. */
  async publish(inner: number): Promise<{ readonly port: number; readonly option: string }> {
    const port = await freePort();
    await this.#engine.reach([port]);
    return { port, option: `--publish=127.0.0.1:${port}:${inner}` };
  }

  /** The option that mounts a file with this content. */
  async file(path: string, content: string): Promise<string> {
    const file = join(this.#sandbox.folder, crypto.randomUUID());
    await writeFile(file, content, { mode: 0o755 });
    return `--volume=${file}:${path}:ro`;
  }

  async removeContainers(): Promise<void> {
    const ids = this.#containers.splice(0).map((name) => this.idOf(name));
    if (ids.length > 0) await docker('rm', '--force', '--volumes', ...ids.reverse());
  }
}
