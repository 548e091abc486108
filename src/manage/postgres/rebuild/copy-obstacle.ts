import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createConnection } from 'node:net';
import { dirname, join } from 'node:path';
import { describeError } from '../../../base/errors.ts';
import type { DataSource } from '../../../domain/source.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { inEnglish, programFile, runProgram } from '../../../postgres/control/program.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { contentsOf, lostAndFound } from '../../../postgres/files/data-entries.ts';
import { leadsToData, linksIn } from '../../../postgres/files/links.ts';
import { refuseNewerFiles } from '../../../postgres/files/newer-files.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { mayWriteIn } from '../../../postgres/files/side-files.ts';
import type { ProgramOption, ReplicaMethod } from '../../../postgres/managed-settings.ts';
import { isSameFile } from '../../../process/same-file.ts';
import type { Volume } from '../../../slots/postgres/volumes.ts';
import { keyPasswordEnvironment } from '../conf/key-password.ts';
import { writePgpass } from '../conf/pgpass.ts';
import { conninfoOf, replicationRole } from '../conf/upstream-conf.ts';
import { keptLayout, layoutOnDisk } from '../data/kept-layout.ts';
import { checkedSource } from '../remote/checked-source.ts';
import { expectRemovable } from './empty-directory.ts';
import { destinationsOf, volumesAt } from './layout-options.ts';
import { leftoversIn, mountedWal } from './leftovers.ts';
import { linkedVolumes } from './own-volumes.ts';

/** Why the data could not be replaced by a copy of `given`; null = no obstacle was found. The server may be running. */
export async function copyObstacle(
  work: ManagedContext,
  given: DataSource,
  signal: AbortSignal,
): Promise<string | null> {
  let source: DataSource;
  try {
    await refuseNewerFiles(work.place.directory);
    await expectWritable(work, given.expected?.systemIdentifier, signal);
    source = await checkedSource(work, given, signal);
    await expectAnswer(work, source, signal);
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

/** The source's keys outlive its host, and this data may then be the last. No login is tried, because a method may need none. */
async function expectAnswer(
  { settings }: ManagedContext,
  { member, host, port }: DataSource,
  signal: AbortSignal,
): Promise<void> {
  const socket = createConnection({ host, port, signal, timeout: settings.timeouts.connectMs });
  socket.on('timeout', () => socket.destroy(new Error('timeout expired')));
  try {
    await once(socket, 'connect');
  } catch (error) {
    throw new Error(`the server of ${member} does not answer: ${describeError(error)}`, { cause: error });
  } finally {
    socket.destroy();
  }
}

async function expectWritable(
  work: ManagedContext,
  systemIdentifier: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { directory, unfinished } = work.place;
  if (!(await mayWriteIn(dirname(unfinished), work.user))) throw new Error(`${dirname(unfinished)} is not writable`);
  await work.alone(() => writePgpass(work));
  if (!existsSync(directory.root)) return;
  const hasData = (await majorOnDisk(directory)) !== null;
  const mounted = await mountedWal(work);
  const isForeign = !hasData && (await contentsOf(directory.root)).some((name) => name !== mounted[0]?.name);
  if (isForeign && !existsSync(unfinished)) throw new Error(`${directory.root} is not empty and has no PG_VERSION`);
  if (!hasData && !existsSync(unfinished)) await leftoversIn(work, mounted, systemIdentifier);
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
  source: DataSource,
  signal: AbortSignal,
): Promise<void> {
  const { settings } = work;
  const isInstalled = async (file: string): Promise<boolean> =>
    (await serverShell(work, 'if [ -x "$(command -v "$1")" ]; then echo found; fi', [file], signal)) !== '';
  const file = method.kind === 'command' ? method.command[0] : programFile(settings, 'pg_basebackup');
  if (!(await isInstalled(file))) throw new Error(`${file} is missing or not executable`);
  if (method.kind === 'basebackup') await expectRoom(work, method.options, source, signal);
  // psql logs in exactly as pg_basebackup does, with libpq's rules for TLS and Kerberos.
  const psql = join(settings.binDir ?? '', 'psql');
  if (method.kind === 'command' || !(await isInstalled(psql))) return;
  const conninfo = conninfoOf(work, source, replicationRole(work), { replication: 'true', connect_timeout: '5' });
  const environment = { ...inEnglish, ...(await keyPasswordEnvironment(work, 'replication')) };
  const args = ['-Xw', '-c', 'IDENTIFY_SYSTEM', '-d', conninfo];
  await runProgram({ file: psql, args, user: work.user, environment }, settings.clock, signal);
}

/** Throws if files that neither the removal nor the copy may delete are where the copy puts WAL or a tablespace. */
async function expectRoom(
  work: ManagedContext,
  options: readonly ProgramOption[],
  { host, port, expected }: DataSource,
  signal: AbortSignal,
): Promise<void> {
  const links = [...(await linksIn(work.place.directory.root)), ...((await keptLayout(work))?.links ?? [])];
  const address = { host, port, database: work.settings.address.database };
  const own = await linkedVolumes(work);
  const others: Volume[] = [];
  for (const volume of await volumesAt(work, await destinationsOf(work, links, address, options, signal))) {
    const areSame = await Promise.all(own.map(({ path }) => isSameFile(path, volume.path).catch(() => false)));
    if (!areSame.includes(true)) others.push(volume);
  }
  await leftoversIn(work, others, expected?.systemIdentifier);
}
