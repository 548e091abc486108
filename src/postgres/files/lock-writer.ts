// What shows that the server which wrote `postmaster.pid` still runs, when the process table cannot. The number in the file
// proves nothing: it counts in the server's PID namespace, and stays behind after a crash.

import { stat } from 'node:fs/promises';
import { connect, type NetConnectOpts } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join, resolve } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { type Segment, segmentWith } from '../../process/shared-memory.ts';
import { isSameFile } from '../../process/same-file.ts';
import type { LockFile } from './lock-file.ts';

/** A server tries one key after the other until it finds a free one. */
const keysTried = 1_000;

/** Whether the file was copied from another data directory of this host, and describes that one's server. */
export async function isCopied({ dataDir }: LockFile, root: string): Promise<boolean> {
  if (dataDir === '') return false;
  try {
    await stat(join(dataDir, 'PG_VERSION'));
    return !(await isSameFile(dataDir, root));
  } catch {
    return false;
  }
}

/**
 * The shared memory of the server that wrote the file, if that ran on `root`; null = there is none. PostgreSQL derives the
 * key from the inode of its data directory, and before version 13 from its port (`PGSharedMemoryCreate`).
 */
export async function segmentOf({ memory, port, pid }: LockFile, root: string): Promise<Segment | null> {
  const segment = memory === null ? null : segmentWith(memory.id);
  if (segment === null || segment.key !== memory?.key || ![0, pid].includes(segment.creator)) return null;
  const { ino } = await stat(root, { bigint: true });
  const firstKeys = [Number(BigInt.asUintN(32, ino)), port * 1_000];
  return firstKeys.some((first) => segment.key >= first && segment.key < first + keysTried) ? segment : null;
}

/** Whether something on this host accepts connections at an address that the file names. */
export async function isListening(
  { socketDir, listen, port }: LockFile,
  root: string,
  limitMs: number,
): Promise<boolean> {
  if (!(port > 0 && port < 65_536)) return false;
  const socket = join(socketDir, `.s.PGSQL.${port}`);
  const path = socket.startsWith('@') ? `\0${socket.slice(1)}` : resolve(root, socket);
  const host = localHost(listen);
  const addresses = [...(socketDir === '' ? [] : [{ path }]), ...(host === null ? [] : [{ host, port }])];
  return (await Promise.all(addresses.map((address) => accepts(address, limitMs)))).includes(true);
}

/** Null = the address is not this host's, as in a file that was restored from another host. */
function localHost(listen: string): string | null {
  if (['*', '0.0.0.0', 'localhost'].includes(listen)) return '127.0.0.1';
  if (listen === '::') return '::1';
  if (/^127(\.\d+){3}$/.test(listen)) return listen;
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return own.some(({ address }) => address === listen) ? listen : null;
}

function accepts(address: NetConnectOpts, limitMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...address, timeout: limitMs });
    const end = (isAccepted: boolean): void => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.once('connect', () => end(true));
    socket.once('timeout', () => end(false));
    // EAGAIN: the listen queue of a Unix socket is full.
    socket.once('error', (error) => end(hasCode(error, 'EAGAIN')));
  });
}
