import type { Led, TermOnDisk } from '../../domain/disk.ts';
import type { Compared, RemoteLine } from '../../domain/lead.ts';
import type { RemoteSlotsMemory, RemoteStandby } from '../../domain/remote-slots.ts';

/** What is known about the data directory that no look at a running server shows. It is forgotten when the data is replaced. */
export interface DataMemory {
  /** The term that this run has recorded next to the data of the running server; null = none. */
  readonly recordedTerm: number | null;
  /**
   * The last term in which the data may have been written, as read from disk. Null = none, or a later one is in `recordedTerm`.
   * It identifies a former primary that now runs as a standby.
   */
  readonly writtenUnder: TermOnDisk | null;
  /** What this run has recorded with that term; absent = nothing. */
  readonly recordedLed?: Led | undefined;
  /** The data was found stopped as that of a primary, and has not streamed since. */
  readonly wasStoppedPrimary?: boolean;
  /** The namespace and scope in which the data was last led; null = none, as far as is known. */
  readonly ledUnder: string | null;
  /** The data was initialised here as a new cluster, and nobody has led with it since. */
  readonly isUnled: boolean;
  /** The cluster's configuration as saved next to the data; null = not read yet. */
  readonly savedConfig: { readonly text: string | null } | null;
  /** How many rewinds in a row did not lead to a stream, and when the last one ended. */
  readonly rewound: { readonly count: number; readonly atMs: number } | null;
  /** Standby cluster: the remote primary's timeline history as last read, and when it was requested; null = not read yet. */
  readonly remoteLine: { readonly line: RemoteLine; readonly atMs: number } | null;
  /** Standby cluster: the remote primary's slots as last read, until the server here is promoted; null = not yet. */
  readonly remoteSlots: RemoteSlotsMemory | null;
  /** Standby cluster: the remote server, while it answers as a standby; null = its last answer was that of a primary. */
  readonly remoteStandby: RemoteStandby | null;
  /** Whether a leader's WAL matches this data; null = not compared yet. */
  readonly compared: Compared | null;
  /** The agent has already tried to put slots into this new copy before its first start. */
  readonly hasTriedSlots: boolean;
  /** The archive may lack WAL or history files that this server has. Checked after each start, and in each term as the leader. */
  readonly mayHavePendingWal: boolean;
  /** When the archive was last found in order; absent = not yet. */
  readonly archiveCheckedAtMs?: number;
}

/** The memory for data that was just created, copied, restored or removed. */
export const newData: DataMemory = {
  recordedTerm: null,
  writtenUnder: null,
  ledUnder: null,
  isUnled: false,
  savedConfig: { text: null },
  rewound: null,
  remoteLine: null,
  remoteSlots: null,
  remoteStandby: null,
  compared: null,
  hasTriedSlots: false,
  mayHavePendingWal: false,
};
