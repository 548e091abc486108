import { statSync } from 'node:fs';
import { Socket } from 'node:net';
import { socketFile } from './local-sockets.ts';
import type { Address } from '../settings.ts';

/** The uid of the server's user, if the agent runs as root and connects through the server's Unix socket; else null. */
export function ownerForRoot({ host, port }: Address): number | null {
  if (!host.startsWith('/') || process.geteuid?.() !== 0) return null;
  try {
    // Not in the thread pool, which a hung disk may occupy. The connection looks up the same path on this thread anyway.
    const { uid } = statSync(socketFile({ folder: host, port }));
    return uid === 0 ? null : uid;
  } catch {
    // The connection attempt reports it.
    return null;
  }
}

/** How long a connection waits for file operations. A hung disk must not prevent it. */
const fileWaitMs = 200;

const isUsingFiles = (): boolean => process.getActiveResourcesInfo().some((type) => type.startsWith('FSReq'));

/**
 * A Unix socket that root opens as another user. With `peer` authentication, the default of most packages, PostgreSQL
 * accepts its own user and not root. The kernel records the user during the call of `connect`, so the effective uid is
 * changed only for that call. The change applies to all threads, and a file operation in the thread pool would lose root's
 * rights, so the call waits until none is in progress.
 */
export class OwnersSocket extends Socket {
  readonly #uid: number;

  constructor(uid: number) {
    super();
    this.#uid = uid;
  }

  override connect(...given: readonly unknown[]): this {
    const deadline = performance.now() + fileWaitMs;
    const attempt = (): void => {
      if (this.destroyed) return;
      if (isUsingFiles() && performance.now() < deadline) setTimeout(attempt, 1);
      else this.#connectAsOwner(given);
    };
    attempt();
    return this;
  }

  #connectAsOwner(given: readonly unknown[]): void {
    try {
      process.seteuid?.(this.#uid);
      // Passes the arguments on unchanged, because `connect` has many overloads.
      Reflect.apply(super.connect.bind(this), this, given);
    } catch (error) {
      this.destroy(error as Error);
    } finally {
      process.seteuid?.(0);
    }
  }
}
