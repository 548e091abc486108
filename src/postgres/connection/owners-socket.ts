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

const checkEveryMs = 2;
/** File operations that outlast this many checks are not waited for, because a hung disk must not prevent a connection. */
const maxChecks = 100;

/**
 * A Unix socket that root opens as another user. With `peer` authentication, the default of most packages, PostgreSQL
 * accepts its own user and not root. The kernel records the user during the call of `connect`, so the effective uid is
 * changed only for that call. The change also applies to the thread pool, so the call waits until no file operation is under way
 * there. An agent that runs as a service has the server's user anyway.
 */
export class OwnersSocket extends Socket {
  readonly #uid: number;

  constructor(uid: number) {
    super();
    this.#uid = uid;
  }

  /** `pg` calls `connect(path)`. */
  override connect(...[path]: readonly unknown[]): this {
    const attempt = (checksLeft: number): void => {
      if (this.destroyed) return;
      if (checksLeft > 0 && isWorkingOnFiles()) setTimeout(attempt, checkEveryMs, checksLeft - 1);
      else this.#connectAsOwner(String(path));
    };
    attempt(maxChecks);
    return this;
  }

  #connectAsOwner(path: string): void {
    try {
      process.seteuid?.(this.#uid);
      super.connect(path);
    } catch (error) {
      this.destroy(error as Error);
    } finally {
      process.seteuid?.(0);
    }
  }
}

function isWorkingOnFiles(): boolean {
  return process.getActiveResourcesInfo().some((kind) => kind.startsWith('FSReq'));
}
