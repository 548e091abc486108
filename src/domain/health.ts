import type { Lsn } from './lsn.ts';
import type { Role } from './server.ts';

/** What its files say about a running server. */
export interface ServerIdentity {
  readonly role: Role;
  readonly systemIdentifier: string;
  /** See `ServerLook`. */
  readonly dataId?: string;
  /** From a primary's WAL. For a standby, or if that is unreadable, from the latest checkpoint, which may be on an earlier one. */
  readonly timeline: number;
  readonly startedAtWallMs: number;
}

/** What can be learned about the server without a login, after a look has failed. */
export interface Probe {
  /**
   * `none`: no process can execute on the data directory. `orphans`: backends have outlived their postmaster. `private`: a
   * maintenance server that no client reaches.
   */
  readonly processes: 'none' | 'orphans' | 'private' | 'server' | 'unknown';
  /** Whether the server accepts connections, in the sense of pg_isready: refusing one login is an answer. */
  readonly accepts: boolean;
  /** Null = no server runs, or its control file is unreadable. */
  readonly identity: ServerIdentity | null;
  /** A managed standby that refuses the agent has replayed at least this far; absent = unknown. */
  readonly recoveredLsn?: Lsn;
  /** The segment in which a primary's WAL ends; absent = unknown. */
  readonly walSegment?: WalSegment;
}

export interface WalSegment {
  readonly start: Lsn;
  readonly end: Lsn;
}

/** A defect that an established connection does not show. */
export interface Fault {
  /**
   * `storage_failed`: an I/O error, or the data is gone. `storage_stalled`: a write does not return. `hung`: the postmaster
   * does not run. `closed`: it is shutting down, which in smart mode lasts as long as any session.
   */
  readonly kind: 'storage_failed' | 'storage_stalled' | 'hung' | 'closed';
  readonly detail: string;
}

/** One check of the server's processes and storage. */
export interface Vitals {
  readonly fault: Fault | null;
  /** Whether its processes are known to have done no work since the previous check. */
  readonly isIdle: boolean;
}

/** What is known about the server apart from looks. Durations end at `checkedAtMs`: time without a check proves nothing. */
export interface Health {
  /** Null = the last look succeeded, or nothing could be probed. */
  readonly probe: Probe | null;
  /** Since when looks have failed although the server accepts connections. */
  readonly lockedOutSinceMs: number | null;
  readonly fault: (Fault & { readonly sinceMs: number }) | null;
  /** Since when the server has neither accepted connections nor done any work. */
  readonly idleSinceMs: number | null;
  readonly checkedAtMs: number;
}
