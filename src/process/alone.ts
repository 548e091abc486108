import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { hasCode } from '../base/errors.ts';

const pauseMs = 20;

/**
 * Takes a lock among the processes of this host, and resolves to its release; null = another process still held it after `waitMs`.
 * The lock is an abstract socket, which a killed process cannot leave behind. On a system without those, nothing is locked.
 */
export async function lockOnHost(name: string, waitMs: number, signal?: AbortSignal): Promise<(() => void) | null> {
  const lock = createServer((socket) => socket.destroy());
  for (let waitedMs = 0; ; waitedMs += pauseMs) {
    signal?.throwIfAborted();
    try {
      await once(lock.listen(`\0slotkeeper-${name}`), 'listening');
      return () => void lock.close();
    } catch (error) {
      if (!hasCode(error, 'EADDRINUSE')) return () => undefined;
    }
    if (waitedMs >= waitMs) return null;
    await delay(pauseMs);
  }
}

/** Runs `work` under the lock of that name. Any user can take that name, so after `waitMs` the work is done without it. */
export async function alone<T>(name: string, waitMs: number, work: () => Promise<T>): Promise<T> {
  const release = await lockOnHost(name, waitMs);
  try {
    return await work();
  } finally {
    release?.();
  }
}
