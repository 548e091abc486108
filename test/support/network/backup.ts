import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import type { Host } from './hosts.ts';
import { signalProgram } from './machine.ts';
import type { Network } from './network.ts';
import { withClient } from './sql.ts';

const restoredPort = 5434;

/** A WAL archive and one base backup, in a folder that every host reaches. The backup has no WAL of its own. */
export class Backup {
  readonly archive: string;
  readonly archiveCommand: string;
  readonly restoreCommand: string;
  readonly #network: Network;
  readonly #binDir: string;
  readonly #base: string;
  readonly #uses: string;
  #restores = 0;

  constructor(network: Network, binDir: string, archive: string) {
    this.#network = network;
    this.#binDir = binDir;
    this.archive = archive;
    this.archiveCommand = `gzip -1 <%p >${archive}/%f.part && mv ${archive}/%f.part ${archive}/%f`;
    this.restoreCommand = `test -f ${archive}/%f && gzip -d <${archive}/%f >%p`;
    this.#base = join(archive, 'base');
    this.#uses = join(archive, 'base.uses');
  }

  async take(primary: Host): Promise<void> {
    const script =
      '"$1" -h "$2" -U postgres -D "$3.part" --wal-method=none --checkpoint=fast --no-sync && mv "$3.part" "$3"';
    const args = ['-c', script, 'backup', join(this.#binDir, 'pg_basebackup'), this.#network.path(primary), this.#base];
    await this.#network.machine(primary).run({ command: 'sh', args, reads: [this.#binDir] });
  }

  /** A script for `create_replica_methods`. It fails until the backup has been taken. */
  get replicaMethod(): string {
    return `for word; do case $word in --datadir=*) data=\${word#*=};; esac; done
test -d ${this.#base} && cp -a ${this.#base}/. "$data" && echo "$data" >>${this.#uses}\n`;
  }

  /** How often that script has filled this data directory. */
  async usesFor(dataDir: string): Promise<number> {
    const lines = existsSync(this.#uses) ? (await readFile(this.#uses, 'utf8')).split('\n') : [];
    return lines.filter((line) => line === dataDir).length;
  }

  /**
   * Restores the backup on `client`, to the end of the archive, and compares its rows with the primary's. Returns one line for each
   * kind of difference. Nothing may write to the table any more.
   */
  async differencesFrom(primary: Host): Promise<string[]> {
    const kept = await withClient({ host: this.#network.path(primary) }, async (client) => {
      const { rows } = await client.query<{ id: number }>('TABLE numbers');
      // The message keeps the segment from being empty, which would leave it unarchived.
      await client.query("SELECT pg_logical_emit_message(false, 'lab', '')");
      const switched = await client.query<{ file: string }>('SELECT pg_walfile_name(pg_switch_wal() - 1) AS file');
      const { file } = switched.rows[0]!;
      await eventually(() => existsSync(join(this.archive, file)), {
        what: `${file} in the archive`,
        timeoutMs: 120_000,
        intervalMs: 200,
      });
      return new Set(rows.map(({ id }) => id));
    });
    const restored = await this.#restoredRows();
    const missing = [...kept].filter((id) => !restored.has(id));
    const extra = [...restored].filter((id) => !kept.has(id));
    const differences = [
      ...(missing.length === 0 ? [] : [`lacks ${missing.length} of ${kept.size} rows, from row ${missing[0]!}`]),
      ...(extra.length === 0 ? [] : [`has ${extra.length} rows that the primary lacks, from row ${extra[0]!}`]),
    ];
    const files = (await readdir(this.archive)).join(' ');
    return differences.map((difference) => `the restored backup ${difference}; the archive has ${files}`);
  }

  async #restoredRows(): Promise<ReadonlySet<number>> {
    const network = this.#network;
    this.#restores += 1;
    const dataDir = network.path('client', `restored-${this.#restores}`);
    const script = 'cp -a "$1" "$2" && rm -f "$2/standby.signal" && touch "$2/recovery.signal"';
    await network.machine('client').run({ command: 'sh', args: ['-c', script, 'restore', this.#base, dataDir] });
    // Without hot standby, the server accepts connections only after the end of recovery.
    const settings = [
      ...[`restore_command=${this.restoreCommand}`, 'recovery_target_timeline=latest', 'hot_standby=off'],
      ...['archive_mode=off', 'listen_addresses=', `port=${restoredPort}`, 'ssl=off', 'logging_collector=off'],
    ];
    const server = await network.spawn('client', 'restored', {
      command: join(this.#binDir, 'postgres'),
      args: ['-D', dataDir, '-k', network.path('client'), ...settings.map((setting) => `--${setting}`)],
    });
    const read = (): Promise<{ id: number }[]> =>
      withClient(
        { host: network.path('client'), port: restoredPort },
        async (client) => (await client.query<{ id: number }>('TABLE numbers')).rows,
      );
    try {
      const rows = await eventually(async () => (server.running ? read() : 'stopped'), {
        what: 'the end of the restore',
        timeoutMs: 300_000,
        intervalMs: 250,
      });
      if (rows === 'stopped') throw new Error(`the backup cannot be restored: ${await server.logTail(5)}`);
      return new Set(rows.map(({ id }) => id));
    } finally {
      await signalProgram(server, 'SIGQUIT');
      await server.exited;
    }
  }
}
