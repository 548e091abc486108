import type { Upstream } from './lead.ts';
import type { Lsn } from './lsn.ts';
import type { LogicalSlot } from './slot.ts';
import type { Xid } from './xid.ts';

/** A consumer's slot on the remote primary of a standby cluster. */
export type RemoteSlot = Pick<
  LogicalSlot,
  | 'type'
  | 'name'
  | 'database'
  | 'plugin'
  | 'twoPhase'
  | 'twoPhaseAt'
  | 'confirmedFlushLsn'
  | 'restartLsn'
  | 'catalogXmin'
  | 'invalidation'
>;

/** The request to the remote primary of a standby cluster. */
export interface RemoteQuestion {
  readonly source: Upstream;
  /** The system identifier that the remote server must have. */
  readonly systemIdentifier: string;
  /** The remote primary first logs its running transactions, because slots in creation on standbys wait for that. */
  readonly logsSnapshot: boolean;
}

/** The slots of the remote primary of a standby cluster. */
export interface RemoteSlots {
  /** The timeline on which it writes. A standby that is not on it yet can't use these slots. */
  readonly timeline: number;
  /** The end of its WAL, read before the slots. */
  readonly end: Lsn;
  readonly logical: readonly RemoteSlot[];
  /** The catalog_xmin of each physical slot there; null = it protects no catalog rows. */
  readonly physical: ReadonlyMap<string, Xid | null>;
  /** Absent = its commits wait for no standby. */
  readonly synchronousStandbyNames?: string;
}

/** The answer of a remote server that is a standby. Its slots are not those that consumers read from. */
export interface RemoteStandbyEnd {
  /** How far it has WAL; null = it does not say. */
  readonly standbyEnd: Lsn | null;
}

/** The catalog_xmin of each physical slot of a server; null = it protects no catalog rows. */
export type Links = ReadonlyMap<string, Xid | null>;

/** The last answer of the remote primary. */
export interface RemoteSlotsMemory {
  readonly slots: RemoteSlots;
  /** The term of the request. Answers to an earlier term do not count. */
  readonly term: number | null;
  readonly atMs: number;
  readonly atWallMs: number;
  /** How fast its WAL has grown since the answer before. */
  readonly bytesPerSecond: number;
  /** The catalog_xmin that it holds for this cluster; null = it protects no catalog rows. */
  readonly held: Xid | null;
  /** The catalog_xmin of the physical slots here before the request. */
  readonly links: Links;
}

/** The remote server answers that it is a standby, as during a planned change of sites. */
export interface RemoteStandby {
  /** Since when it has said so in every answer. */
  readonly sinceMs: number;
  readonly atMs: number;
  readonly atWallMs: number;
  /** How far it has WAL; null = it has not said. After a demotion, the cluster here must get all of it before it is promoted. */
  readonly latestEnd: Lsn | null;
  /** The same soon after `sinceMs`. A demoted site writes no more. */
  readonly end: Lsn | null;
  /** Since when the WAL goes on, so that another server there must be the primary; null = it does not. */
  readonly ledSinceMs: number | null;
}

/** The remote primary that this cluster has replaced, as last known. */
export interface FormerSite {
  /** How much of its WAL this cluster has; null = not known. */
  readonly reached: Lsn | null;
  /** The end of its WAL at that time. It may have written more. */
  readonly end: Lsn;
  /** ISO 8601. */
  readonly heardAt: string;
}

/** What the leader of a standby cluster last heard of the remote primary, besides its slots. */
export interface RemoteReport {
  /** The end of its WAL, also after it was demoted. */
  readonly end: Lsn;
  /** When it answered; 0 = never as a primary. */
  readonly atWallMs: number;
  /** Its timeline at that time. A later one may lack some of its slots. Null = not known. */
  readonly timeline: number | null;
  /** The catalog_xmin that it holds for this cluster; null = it protects no catalog rows. */
  readonly catalogXmin: Xid | null;
  /** It is a standby now, and no WAL comes from another server there. */
  readonly isDemoted: boolean;
}
