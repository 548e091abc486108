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

/**
 * A Unix socket that root opens as another user. With `peer` authentication, the default of most packages, PostgreSQL
 * accepts its own user and not root. The kernel records the user during the call of `connect`, so the effective uid is
 * changed only for that call. Other threads of this process then also work on files as the server's user. An agent that
 * runs as a service has that user anyway.
 */
export class OwnersSocket extends Socket {
  readonly #uid: number;

  constructor(uid: number) {
    super();
    this.#uid = uid;
  }

  override connect(...given: readonly unknown[]): this {
    process.seteuid?.(this.#uid);
    try {
      // Passes the arguments on unchanged, because `connect` has many overloads.
      return Reflect.apply(super.connect.bind(this), this, given) as this;
    } finally {
      process.seteuid?.(0);
    }
  }
}
