import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { cached } from '../../sandbox/cache.ts';
import { run } from '../../sandbox/run.ts';
import { resolveCommand } from '../../sandbox/server-user.ts';

/** Debian 13's program needs Debian 13's C library, so it is started by that system's loader. */
const launcher = `#!/bin/sh
root=$(dirname "$0")
libraries=$root/usr/lib/$(uname -m)-linux-gnu
exec "$libraries"/ld-linux-*.so.* --library-path "$libraries" "$root/usr/sbin/pgbouncer" "$@"
`;

/**
 * The path of a PgBouncer that passes replication connections, which it does from 1.23 on. Debian 12 has 1.18 and conda-forge has
 * none, so unless one is on `PATH`, Debian 13's is fetched into the cache. Throws if that is not possible.
 */
export async function findPgbouncer(): Promise<string> {
  const installed = resolveCommand('pgbouncer');
  if (installed !== undefined && (await passesReplication(installed))) return installed;
  const root = await cached('debian-13-pgbouncer', async (folder) => {
    if (process.geteuid?.() !== 0 || resolveCommand('debootstrap') === undefined)
      throw new Error('PgBouncer 1.23 or later is needed: put it on PATH, or install debootstrap and run as root');
    await run('debootstrap', ['--variant=minbase', '--include=pgbouncer', 'trixie', folder], { timeoutMs: 1_200_000 });
    await writeFile(join(folder, 'pgbouncer'), launcher);
    await chmod(join(folder, 'pgbouncer'), 0o755);
  });
  return join(root, 'pgbouncer');
}

async function passesReplication(command: string): Promise<boolean> {
  const [, major = '0', minor = '0'] = /PgBouncer (\d+)\.(\d+)/.exec(await run(command, ['--version'])) ?? [];
  return Number(major) > 1 || Number(minor) >= 23;
}
