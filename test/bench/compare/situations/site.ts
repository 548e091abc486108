import type { PostgresServer } from '../../../sandbox/postgres-server.ts';

/** The name of the slot, its publication and their table. */
export const slot = 'orders';
export const slotDeclaration = { type: 'logical', database: 'postgres', plugin: 'pgoutput' } as const;
export const scope = 'situation';

export interface SiteOptions {
  readonly major: number;
  readonly isGated: boolean;
  readonly isSynchronous: boolean;
  readonly timeoutMs: number;
}

/** What a contender offers to a monitoring system. Each function resolves to the text that reports it, or to null. */
export interface Monitor {
  /** Any problem, whether or not it concerns the slot. */
  problem(): Promise<string | null>;
  /** That the slot is at risk. */
  slotAlert(): Promise<string | null>;
  /** That the consumer has missed changes in a failover. */
  loss(): Promise<string | null>;
}

/** A primary and a standby, with each operation done as the contender's manual describes it. */
export interface Site {
  readonly primary: PostgresServer;
  readonly standby: PostgresServer;
  /** Null for native synchronization, which offers only `pg_replication_slots`. */
  readonly monitor: Monitor | null;
  /** Has the slot created and protected. It may appear later. */
  declareSlot(): Promise<unknown>;
  /** Waits until the contender itself counts the standby as synchronous, if it keeps a record of that. */
  untilSynchronous?(): Promise<unknown>;
  /** Kills the server and the agents of its host. */
  kill(server: PostgresServer): Promise<unknown>;
  /** Starts what `kill` has ended. */
  startStandby(): Promise<unknown>;
  /** Replaces the standby's data directory with a new base backup. */
  rebuildStandby(): Promise<unknown>;
  /** The operator's part of a failover, if there is one. */
  promote(): Promise<unknown>;
}
