import type { Status } from './cluster.ts';
import type { FormerPrimaryReport } from './former-primary.ts';
import type { Lsn } from './lsn.ts';
import type { ServerLook } from './server.ts';

/** A consumer asked for changes from `start` on, while its slot was at `position`. PostgreSQL sends nothing in between. */
export interface Arrival {
  readonly position: Lsn;
  readonly start: Lsn;
  /** The connection is older than this run of the agent, and an earlier one may have got `start` from this server. */
  readonly mayBeFromHere?: true;
}

/** What a primary remembers about the consumers that connect on its timeline. */
export interface Arrivals {
  readonly timeline: number;
  /** When the agent began to watch this timeline. */
  readonly sinceMs: number;
  /** The last `status` of the server that this one replaced; null = none, or this run of the agent has not seen it. */
  readonly formerStatus: Status | null;
  /** Each slot's position when the agent began to watch this timeline. */
  readonly initial: ReadonlyMap<string, Lsn>;
  /** Each slot's last position that lay within the WAL. */
  readonly positions: ReadonlyMap<string, Lsn>;
  /** The slots that no consumer has used since the agent began to watch. */
  readonly awaited: ReadonlySet<string>;
  /** The first connection to each of the other slots, where it was seen. */
  readonly first: ReadonlyMap<string, Arrival>;
  /** Consumers that were seen with a position beyond the end of the WAL. */
  readonly ahead: ReadonlyMap<string, Arrival>;
}

/**
 * How far consumers read while this server was a primary. It outlives a rewind or a new copy. The agent inspects the data
 * before either, so neither has to wait for it.
 */
export interface AsPrimary extends FormerPrimaryReport {
  /** The last poll of the running primary; null = this run of the agent made none. */
  readonly polled: { readonly look: ServerLook; readonly atMs: number } | null;
  /** The confirmed positions that the agent read just before it stopped the server. */
  readonly beforeStop?: ReadonlyMap<string, Lsn> | undefined;
  /** Those that a clean shutdown has saved, for the slots of `polled` that still existed. */
  readonly atShutdown?: ReadonlyMap<string, Lsn> | undefined;
  /** The slots were read after the server stopped. Later positions may be the agent's own advances. */
  readonly isFinal: boolean;
  /** If this server was the primary of the preceding timeline too: the furthest that it had written or sent when it stopped. */
  readonly resumedFrom?: Lsn;
}
