import type { ConsumersOnDisk } from './former-primary.ts';
import type { Lsn } from './lsn.ts';

/** The state of a data directory in PostgreSQL's terms (`pg_controldata`, "Database cluster state"). */
export type ClusterState =
  | 'starting up'
  | 'shut down'
  | 'shut down in recovery'
  | 'shutting down'
  | 'in crash recovery'
  | 'in archive recovery'
  | 'in production';

/** What `pg_controldata` says of a data directory whose server does not run. */
export interface ControlData {
  readonly systemIdentifier: string;
  readonly state: ClusterState;
  /** The timeline of the latest checkpoint. After a promotion it is the former one until the next checkpoint. */
  readonly timeline: number;
  /** Where the latest checkpoint record begins. A timeline history that contains it goes on beyond this position. */
  readonly checkpointLsn: Lsn;
  /** The position that recovery must reach; null = 0/0, none. */
  readonly minRecoveryEndLsn: Lsn | null;
  readonly minRecoveryEndTimeline: number | null;
  /** Data checksums or `wal_log_hints`: what pg_rewind needs. */
  readonly isRewindable: boolean;
}

/** The last term in which this server may have accepted writes, as recorded in its data directory (L7). */
export interface TermOnDisk {
  readonly member: string;
  readonly systemIdentifier: string;
  readonly term: number;
  /** The term was noted in another directory, from which these files were copied. Its server may still run. */
  readonly isCopied?: true;
  /** Absent = the server was not seen as a primary in that term, or an older release noted it. */
  readonly led?: Led;
}

/** What a primary's data must know to lead again when Consul has no record of it (L2.3). */
export interface Led {
  readonly timeline: number;
  /** The members that could have succeeded it; sorted. */
  readonly heirs: readonly string[];
}

/** What earlier runs of the agent have recorded next to the data. It is read whether or not the server runs. */
export interface NotesOnDisk {
  readonly term: TermOnDisk | null;
  /** As in DiskState. */
  readonly isUnled: boolean;
  /** The namespace and scope in which the data was last led; null = none, as far as is known. */
  readonly ledUnder: string | null;
  /** The last known text of the key `config`; null = it was never saved. */
  readonly configText: string | null;
  /** WAL from this server's time as a primary waits to be archived. */
  readonly hasPendingWal?: true;
  /** The term was noted for the postmaster that runs now, so it is a primary or was asked to become one. */
  readonly isPromoted?: true;
}

/** What the data directory contains while no server runs there. */
export type DiskState =
  /** Nothing, or an empty directory. */
  | { readonly kind: 'empty' }
  /** Something other than a PostgreSQL data directory. `what`: a few of the names in it. */
  | { readonly kind: 'foreign'; readonly what: string }
  /** An unfinished bootstrap, copy or rewind by slotkeeper, which is useless. */
  | { readonly kind: 'unfinished'; readonly what: UnfinishedWork }
  | {
      readonly kind: 'cluster';
      readonly control: ControlData;
      /** Whether it would start as a standby (`standby.signal`, below 12 `recovery.conf`). */
      readonly isStandby: boolean;
      /** A new copy on which no server was started yet. Its control file is that of its source. */
      readonly isCopy: boolean;
      /** Null = it never accepted writes under slotkeeper. */
      readonly term: TermOnDisk | null;
      /**
       * initdb created it here, and no leader has written to it yet. So no other server can have data with this system
       * identifier.
       */
      readonly isUnled: boolean;
      /** The branch points of its newest timeline's history file, oldest first; empty on timeline 1. */
      readonly switches: readonly { readonly timeline: number; readonly lsn: Lsn }[];
      /** See `ServerLook`. */
      readonly dataId?: string;
      /** After a primary's crash: about where its WAL ends, rounded up; absent = unknown. */
      readonly walEnd?: Lsn;
      /** Why the server has exited, as its log says; absent = it was shut down, or the log does not tell. */
      readonly complaint?: string;
      /** Absent = it has no logical slot. */
      readonly consumers?: ConsumersOnDisk;
    };

export type UnfinishedWork = 'bootstrap' | 'clone' | 'rewind';

export interface DiscardOptions {
  /** The cluster may have written other WAL under the same file names, so this data's WAL must not reach the archive. */
  readonly hasStrayWal?: boolean;
}

export interface RewindOptions extends DiscardOptions {
  /** That of `standby_cluster`, for a server that has none of its own. */
  readonly restoreCommand?: string;
}
