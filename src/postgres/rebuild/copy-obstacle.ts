import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { Upstream } from '../../domain/lead.ts';
import type { DataSource } from '../../domain/source.ts';
import { checkedSource } from '../remote/checked-source.ts';
import { refuseNewerFiles } from '../files/newer-files.ts';
import { mayWriteIn } from '../files/side-files.ts';
import { lostAndFound, contentsOf } from '../files/data-entries.ts';
import { expectRemovable } from './empty-directory.ts';
import { layoutOnDisk } from '../data/kept-layout.ts';
import { keyPasswordEnvironment } from '../conf/key-password.ts';
import { leadsToData } from '../files/links.ts';
import type { ManagedContext } from '../control/managed-context.ts';
import { writePgpass } from '../conf/pgpass.ts';
import { inEnglish, programFile, runProgram } from '../control/program.ts';
import { serverShell } from '../control/server-shell.ts';
import type { ReplicaMethod } from '../managed-settings.ts';
import { conninfoOf, replicationRole } from '../conf/upstream-conf.ts';
import { majorOnDisk } from '../files/recovery-signal.ts';

/** Why the data could not be replaced by a copy of `given`; null = no obstacle was found. The server may be running. */
export async function copyObstacle(
  work: ManagedContext,
  given: DataSource,
  signal: AbortSignal,
): Promise<string | null> {
  let source: DataSource;
  try {
    await refuseNewerFiles(work.place.directory);
    await expectWritable(work, signal);
    source = await checkedSource(work, given, signal);
  } catch (error) {
    return describeError(error);
  }
  const obstacles: string[] = [];
  for (const method of [...work.settings.replicaMethods, ...work.settings.remoteMethods]) {
    const obstacle = await expectUsable(work, method, source, signal).then(() => null, describeError);
    if (obstacle === null) return null;
    obstacles.push(obstacle);
  }
  return `no replica method can copy ${source.member}: ${obstacles.join('; ')}`;
}

async function expectWritable(work: ManagedContext, signal: AbortSignal): Promise<void> {
  const { directory, unfinished } = work.place;
  if (!(await mayWriteIn(dirname(unfinished), work.user))) throw new Error(`${dirname(unfinished)} is not writable`);
  await work.alone(() => writePgpass(work));
  if (!existsSync(directory.root)) return;
  const isForeign = (await majorOnDisk(directory)) === null && (await contentsOf(directory.root)).length > 0;
  if (isForeign && !existsSync(unfinished)) throw new Error(`${directory.root} is not empty and has no PG_VERSION`);
  const isMovable = await expectRemovable(work);
  const targets = (await layoutOnDisk(work)).links.filter(leadsToData).map(({ target }) => target);
  const print = 'for folder; do [ -w "$folder" ] || [ ! -e "$folder" ] || echo "$folder"; done';
  const search = `find "$1/" -xdev -name '${lostAndFound}' -prune -o -type d -exec sh -c '${print}' sh {} + 2>/dev/null || true`;
  const script = isMovable ? print : `${print}; ${search}`;
  const [closed = ''] = (await serverShell(work, script, [directory.root, ...targets], signal)).split('\n');
  if (closed !== '') throw new Error(`${closed} is not writable for the server's user`);
}

async function expectUsable(
  work: ManagedContext,
  method: ReplicaMethod,
  source: Upstream,
  signal: AbortSignal,
): Promise<void> {
  const { settings } = work;
  const isInstalled = async (file: string): Promise<boolean> =>
    (await serverShell(work, 'if [ -x "$(command -v "$1")" ]; then echo found; fi', [file], signal)) !== '';
  const file = method.kind === 'command' ? method.command[0] : programFile(settings, 'pg_basebackup');
  if (!(await isInstalled(file))) throw new Error(`${file} is missing or not executable`);
  // psql logs in exactly as pg_basebackup does, with libpq's rules for TLS and Kerberos.
  const psql = join(settings.binDir ?? '', 'psql');
  if (method.kind === 'command' || !(await isInstalled(psql))) return;
  const conninfo = conninfoOf(work, source, replicationRole(work), { replication: 'true', connect_timeout: '5' });
  const environment = { ...inEnglish, ...(await keyPasswordEnvironment(work, 'replication')) };
  const args = ['-Xw', '-c', 'IDENTIFY_SYSTEM', '-d', conninfo];
  await runProgram({ file: psql, args, user: work.user, environment }, settings.clock, signal);
}
