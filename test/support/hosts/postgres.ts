import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { findPostgres } from '../../sandbox/locate.ts';
import { run } from '../../sandbox/run.ts';
import type { Host } from './hosts.ts';

/** Puts a PostgreSQL that this machine's packages lack where Debian's tools look for it. It keeps its own path too, which is compiled in. */
export async function installPostgres({ inside, set }: Host, major: number): Promise<void> {
  const debian = `/usr/lib/postgresql/${major}`;
  if (existsSync(`${debian}/bin/postgres`)) return;
  const prefix = dirname((await findPostgres(major)).binDir);
  const unpack = await inside('tar', '--extract', '--directory=/');
  const copy = 'set -o pipefail; tar --create --directory=/ "./$0" | nsenter "$@"';
  await run('bash', ['-c', copy, prefix, ...unpack]);
  await set(`mkdir -p ${debian} && ln -s '${prefix}/bin' ${debian}/bin`);
}
