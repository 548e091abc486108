import { once } from 'node:events';
import { createServer } from 'node:net';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { hasCode } from '../base/errors.ts';

const pauseMs = 20;
/** How a security policy denies a socket. */
const denials = ['EACCES', 'EPERM', 'EAFNOSUPPORT'];

/**
 * Takes a lock among the processes of this host, and resolves to its release; null = another process still held it after `waitMs`.
 * The lock is an abstract socket, which a killed process cannot leave behind. Where those are missing or denied, nothing is locked.
 */
export async function lockOnHost(name: string, waitMs: number, signal?: AbortSignal): Promise<(() => void) | null> {
  if (process.platform !== 'linux') return () => undefined;
  const lock = createServer((socket) => socket.destroy());
  for (let waitedMs = 0; ; waitedMs += pauseMs) {
    signal?.throwIfAborted();
    try {
      await once(lock.listen(`\0slotkeeper-${name}`), 'listening');
      return () => void lock.close();
    } catch (error) {
      if (denials.some((code) => hasCode(error, code))) return () => undefined;
      if (!hasCode(error, 'EADDRINUSE')) throw error;
    }
    if (waitedMs >= waitMs) return null;
    await delay(pauseMs);
  }
}

/** Runs `work` under the lock of that name. Any user can take that name, so the work is also done if the lock cannot be had within `waitMs`. */
export async function alone<T>(name: string, waitMs: number, work: () => Promise<T>): Promise<T> {
  const release = await lockOnHost(name, waitMs).catch(() => null);
  try {
    return await work();
  } finally {
    release?.();
  }
}
