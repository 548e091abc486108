import { readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { eventually } from '../eventually.ts';
import type { Host } from './hosts.ts';
import { dataDirOf } from './member-file.ts';
import type { Network } from './network.ts';
import { withClient } from './sql.ts';

export const neighborPort = 5433;

/** By the description of a change. */
type Traits = Readonly<Record<string, unknown>>;

/** A crash of any process restarts the checkpointer. A new session inherits the time of the postmaster's last reload. */
const traitsQuery = `SELECT pg_postmaster_start_time()::text AS "was restarted",
  (SELECT backend_start::text FROM pg_stat_activity WHERE backend_type = 'checkpointer') AS "went through crash recovery",
  pg_conf_load_time()::text AS "was reloaded",
  (SELECT string_agg(name, ' ' ORDER BY name) FROM pg_ls_dir('.') name) AS "has other files",
  (SELECT md5(string_agg(pg_read_file(name), '' ORDER BY name)) FROM pg_ls_dir('.') name WHERE name ~ '\\.conf$')
    AS "has other settings"`;

/** It begins like the path of the member's data. */
export function neighborDirOf(network: Network, host: Host): string {
  return `${dataDirOf(network, host)}2`;
}

/** PostgreSQL servers that share a host and a user with a member, and have nothing to do with its cluster. */
export class Neighbors {
  readonly #network: Network;
  readonly #binDir: string;
  /** By data directory: the traits after the server's start, or why it did not start. */
  readonly #started = new Map<string, Promise<Traits | Error>>();
  #template: Promise<string> | undefined;

  constructor(network: Network, binDir: string) {
    this.#network = network;
    this.#binDir = binDir;
  }

  /** Call it once after each boot. A failure is reported by the next check. */
  async start(host: Host): Promise<void> {
    const dataDir = neighborDirOf(this.#network, host);
    const started = this.#start(host, dataDir, !this.#started.has(dataDir)).catch(
      (cause: unknown) => new Error(`did not start: ${String(cause)}`),
    );
    this.#started.set(dataDir, started);
    await started;
  }

  /** What has happened to the neighbors on these running hosts since their start, one line for each change. */
  async changes(hosts: readonly Host[]): Promise<string[]> {
    const found = hosts.map(async (host) => {
      const before = await this.#started.get(neighborDirOf(this.#network, host));
      if (before === undefined) return [];
      const changes =
        before instanceof Error
          ? [before.message]
          : await this.#traitsOn(host).then(
              (now) => Object.keys(before).filter((change) => now[change] !== before[change]),
              (error: unknown) => [`does not answer: ${String(error)}`],
            );
      return changes.map((change) => `the unrelated server on ${host} ${change}`);
    });
    return (await Promise.all(found)).flat();
  }

  async #start(host: Host, dataDir: string, isFirst: boolean): Promise<Traits> {
    const network = this.#network;
    if (isFirst) {
      const template = await (this.#template ??= this.#initdb(host));
      const script = 'mkdir -p "$1" && cp -a "$2" "$3"';
      await network
        .machine(host)
        .run({ command: 'sh', args: ['-c', script, 'cp', dirname(dataDir), template, dataDir] });
    }
    // After a boot, another process may have the id in these files.
    for (const lock of [join(dataDir, 'postmaster.pid'), network.path(host, `.s.PGSQL.${neighborPort}.lock`)])
      await rm(lock, { force: true });
    const settings = ['listen_addresses=', `port=${neighborPort}`, 'fsync=off', 'shared_buffers=1MB', 'autovacuum=off'];
    const server = await network.spawn(host, 'neighbor', {
      command: join(this.#binDir, 'postgres'),
      args: ['-D', dataDir, '-k', network.path(host), ...settings.map((setting) => `--${setting}`)],
    });
    const traits = await eventually(
      async () => {
        if (!server.running) return new Error(await readFile(server.logFile, 'utf8'));
        const found = await this.#traitsOn(host);
        return !Object.values(found).includes(null) && found;
      },
      { what: `the unrelated server on ${host}`, timeoutMs: 60_000, intervalMs: 100 },
    );
    if (traits instanceof Error) throw traits;
    return traits;
  }

  async #initdb(host: Host): Promise<string> {
    const template = this.#network.path(host, 'template');
    const args = ['--no-sync', '--username=postgres', template];
    await this.#network.machine(host).run({ command: join(this.#binDir, 'initdb'), args });
    return template;
  }

  #traitsOn(host: Host): Promise<Traits> {
    return withClient(
      { host: this.#network.path(host), port: neighborPort },
      async (client) => (await client.query<Traits>(traitsQuery)).rows[0]!,
    );
  }
}
