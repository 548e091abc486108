import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { type FileHandle, lstat, mkdir, open, readdir, realpath } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { describeError, hasCode } from '../../../base/errors.ts';
import { mayReach } from '../../../postgres/control/server-program.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import type { ServerUser } from '../../../postgres/files/server-user.ts';
import { bounded } from '../../../process/bounded.ts';
import { signal, untilGone } from '../../../process/signals.ts';
import { DrillLimit } from './limit.ts';

/** The folder of one drill. It is removed when this process and the throw-away server have ended, however they end. */
export interface Workspace {
  readonly path: string;
  /** The same folder for this process. It stays that folder even if another user replaces a part of `path`. */
  readonly held: string;
  /** The folder stays while any process has this open. */
  readonly keeper: Writable;
  readonly remove: () => Promise<void>;
}

const prefix = 'slotkeeper-drill-';
/** The drill listens here. Unlike a process id, that shows in every PID namespace whether it still runs. */
const aliveSocket = 'alive';
export const dataFolder = 'data';
/** Leaves room for the server's socket, whose path must not be longer than 107 bytes. */
const longestParent = 60;
const endWithinMs = 10_000;
/** A folder without the socket may belong to a drill that is just starting. */
const startWithinMs = 60_000;
export const systemPath = `/usr/bin:/bin:${process.env['PATH'] ?? '/usr/local/bin'}`;

/** Removes the folder when its input ends. */
const guardScript = `trap : HUP INT QUIT TERM
cat > /dev/null
exec rm -rf -- "$1"`;

function startGuard(path: string): Pick<Workspace, 'keeper' | 'remove'> {
  const guard = spawn('/bin/sh', ['-c', guardScript, 'slotkeeper-drill-guard', path], {
    detached: true,
    cwd: '/',
    env: { PATH: systemPath },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = new Promise((resolve) => guard.once('exit', resolve).once('error', resolve));
  const remove = async (): Promise<void> => {
    guard.stdin.destroy();
    await bounded(endWithinMs, ended);
    guard.unref();
  };
  return { keeper: guard.stdin, remove };
}

/** `user`: the server's. Also removes what drills have left that were killed together with their guards, as by a power loss. */
export async function openWorkspace(
  { workDir, dataDir, clock }: { readonly workDir: string; readonly dataDir: string; readonly clock: Clock },
  user: ServerUser,
): Promise<Workspace> {
  const parent = await usableParent(workDir, dataDir, user);
  for (const name of await readdir(parent))
    if (name.startsWith(prefix)) await removeAbandoned(join(parent, name), clock);
  const path = join(parent, prefix + randomBytes(4).toString('hex'));
  const guard = startGuard(path);
  const alive = createServer((socket) => socket.destroy()).unref();
  let folder: FileHandle | undefined;
  const remove = async (): Promise<void> => {
    alive.close();
    await folder?.close();
    await guard.remove();
    // A process that is slow to end keeps the guard waiting, and a killed guard removes nothing.
    if ((await lstat(path).catch(() => null)) !== null) await startGuard(path).remove();
  };
  try {
    await mkdir(path, { mode: 0o700 });
    folder = await open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
    const held = `/proc/self/fd/${folder.fd}`;
    if ((await folder.stat()).uid !== process.geteuid?.() || (await readdir(held)).length > 0)
      throw new Error(`${path} was replaced by another folder`);
    if (user !== null) await folder.chmod(0o711);
    await once(alive.listen(join(held, aliveSocket)), 'listening');
    return { path, held, keeper: guard.keeper, remove };
  } catch (error) {
    await remove();
    throw error;
  }
}

async function usableParent(workDir: string, dataDir: string, user: ServerUser): Promise<string> {
  const unusable = (why: string): DrillLimit =>
    new DrillLimit(`the drill cannot work in ${workDir}: ${why}`, 'choose another folder with --work-dir');
  const parent = await realpath(workDir).catch((error: unknown) => Promise.reject(unusable(describeError(error))));
  if (`${parent}/`.startsWith(`${await realpath(dataDir)}/`)) throw unusable('it is in the data directory');
  if (Buffer.byteLength(parent) > longestParent)
    throw unusable(`a path of more than ${longestParent} bytes leaves no room for the name of a socket`);
  if (user !== null && !mayReach(user, parent)) throw unusable("the server's user cannot enter it");
  return parent;
}

async function removeAbandoned(path: string, clock: Clock): Promise<void> {
  const folder = await lstat(path).catch(() => null);
  if (folder?.isDirectory() !== true || folder.uid !== process.geteuid?.()) return;
  const socket = connect(join(path, aliveSocket));
  const answer = await once(socket, 'connect').catch((error: unknown) => error);
  socket.destroy();
  const isOld = clock.wallMs() - folder.mtimeMs > startWithinMs;
  if (!hasCode(answer, 'ECONNREFUSED') && !(hasCode(answer, 'ENOENT') && isOld)) return;
  const data = join(path, dataFolder);
  // A link would lead to another server.
  const found = (await lstat(data).catch(() => null))?.isDirectory() === true ? await findServer(data) : null;
  if (found?.postmaster != null) {
    signal(found.postmaster, 'SIGQUIT');
    await untilGone([found.postmaster], clock, endWithinMs);
  }
  await startGuard(path).remove();
}
