import type { SyncState } from '../../domain/lead.ts';
import type { Lsn } from '../../domain/lsn.ts';

/** One version of the key `failover`, as this member has seen it. */
export interface SeenRequest {
  readonly index: number;
  readonly sinceMs: number;
  /** Leader: the last term in which the scheduled time was still ahead. */
  readonly aheadInTerm?: number;
  /** Leader: the newest roll call. */
  readonly rollCall?: RollCall;
  /** Others: the leader has made a roll call, so the request is due by its clock. */
  readonly wasCalled?: true;
}

/** Asks for a sign of life. An agent answers by publishing `id`, and a server by confirming the WAL up to `position`. */
export interface RollCall {
  /** Consul's index at the time, so that no earlier answer matches. */
  readonly id: number;
  readonly atMs: number;
  readonly position: Lsn;
}

/** The former leader's key `sync`, which an elected standby has replaced before its promotion. It is forgotten once the server leaves recovery. */
export interface ReplacedSync {
  readonly term: number;
  readonly state: SyncState;
}
