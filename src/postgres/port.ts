import type { LoginsToCheck } from '../domain/consumer-login.ts';
import type { CopyRequest, CopyResult, Ledger, TimelineSwitch } from '../domain/local.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { FeedbackMode, Glance, Role, ServerLook, ServerTrouble, SettingChange } from '../domain/server.ts';
import type { CatchUp, DeclaredSlot, SlotPosition } from '../domain/slot.ts';
import type { Spares } from '../domain/spare-standbys.ts';
import type { NewerFormat } from '../domain/stored-format.ts';
import type { SkipWarning, SkipWindow, TimelineRange, WalReserve } from '../domain/wal-skip.ts';
import type { ServerMonitor } from './monitor-port.ts';

/** `requireSpares` throws NoSpareError unless those standbys confirm new WAL on the primary within seconds. */
export type ConfirmStop = (requireSpares: (spares: Spares) => Promise<void>) => Promise<void>;

/**
 * The PostgreSQL server beside the agent. `slots/postgres/local-server.ts` is the real one; the simulator has its own.
 * Every call is over soon after its signal is aborted.
 */
export interface LocalServer {
  /** Absent = the server can only be observed through a login. */
  readonly monitor?: ServerMonitor;
  /** The local files that have a newer format. Absent = the data directory is unknown. */
  readonly newerFiles?: () => Promise<readonly NewerFormat[]>;
  /**
   * Reads the whole state of the server. Throws ServerError when the server does not answer. With `declared`, the publications
   * of slots are checked in the background, and later looks have the results. With `consumerLogins`, the ones that the
   * primary has published, so are the consumers' logins.
   */
  look(
    signal: AbortSignal,
    declared?: ReadonlyMap<string, DeclaredSlot>,
    consumerLogins?: LoginsToCheck,
  ): Promise<ServerLook>;
  /** The few values that cannot wait for the next look. Throws ServerError, on a standby always. */
  glance(signal: AbortSignal): Promise<Glance>;
  /**
   * Calls `heard` when the server or the network has closed the connection used for looks: the server is then stopping
   * or gone. Returns a function that unsubscribes.
   */
  onLost(heard: () => void): () => void;
  /** Returns a function that stops listening; null = writes cannot be detected here, and only a look shows them. */
  listenToWrites(listener: WriteListener): (() => void) | null;
  /** On a primary: the timeline switches in the current timeline's history file; empty on timeline 1. */
  timelineHistory(timeline: number, signal: AbortSignal): Promise<readonly TimelineSwitch[]>;

  /**
   * Creates the slot unless a slot of that name exists (idempotent inside the statement). On a primary it waits for
   * running transactions to end; on a standby (16+), for the primary to log which transactions run. `failover` needs
   * PostgreSQL 17. Resolves to the position where its consumer starts; null = somebody else had already made a slot of
   * that name.
   */
  createLogicalSlot(
    slot: { name: string; database: string; plugin: string; failover?: boolean },
    signal: AbortSignal,
  ): Promise<Lsn | null>;
  /**
   * On a standby (16+): copies the logical slot `template` under the name `name`, unless that exists, and advances the
   * copy to at most `target`, never past what is replayed here; resolves to where it is then. On a server that is no
   * standby any more it throws and changes nothing. A copy whose advance fails stays.
   */
  copyFromTemplate(
    slot: { name: string; template: string; database: string; plugin: string; target: Lsn },
    signal: AbortSignal,
  ): Promise<Lsn>;
  /** `pg_log_standby_snapshot()` on a primary (16+). */
  logStandbySnapshot(signal: AbortSignal): Promise<void>;
  /** On a primary: moves the end of WAL past `beyond`; resolves to the end of WAL before that. */
  passPositions(beyond: Lsn | null, signal: AbortSignal, warn?: SkipWarning): Promise<Lsn>;
  /** Whether the server's WAL has anything for consumers in the range. */
  commitsIn(range: TimelineRange, signal: AbortSignal): Promise<SkipWindow['commits']>;
  /** Keeps so much WAL in addition to `max_slot_wal_keep_size`, by ALTER SYSTEM; null = restores the former setting. */
  reserveWal(reserve: WalReserve | null, signal: AbortSignal): Promise<void>;
  /** `ALTER_REPLICATION_SLOT` (17+) on a replication connection; throws 55006 while the slot is in use instead of waiting. */
  setFailover(slot: { name: string; failover: boolean }, signal: AbortSignal): Promise<void>;
  /**
   * On a primary: moves an idle logical slot to the present end of the WAL, if no change in between is for its
   * consumer. Resolves to the slot's new position; null = changes wait for the consumer, or this could not be
   * determined. With `from`, moves the slot only if it is still there: a consumer may have started to read.
   */
  moveIdleSlot(
    slot: { name: string; database: string; plugin: string; from?: Lsn },
    signal: AbortSignal,
  ): Promise<Lsn | null>;
  /** On a primary: whether an idle logical slot has no undelivered changes. False also if PostgreSQL cannot determine that. */
  isDrained(slot: { name: string; database: string }, signal: AbortSignal): Promise<boolean>;
  /**
   * On a standby (17+): reads the slot's WAL up to `target`, for a limited time. Throws what its consumer would get, or a timeout
   * if replay does not reach the slot. `readMs` leaves out that wait.
   */
  probeSlot(
    slot: { name: string; database: string; target: Lsn },
    signal: AbortSignal,
  ): Promise<{ readonly readMs: number }>;
  /** `pg_sync_replication_slots()` (17+), unless PostgreSQL's own slot sync worker is running. */
  syncSlots(signal: AbortSignal): Promise<void>;
  /** On a standby (17+): throws unless PostgreSQL's synchronization can log in to the primary. A slot that blocks it is no error. */
  trySync(signal: AbortSignal): Promise<void>;
  /** Creates the slot with WAL reserved at once, unless a slot of that name exists. */
  createPhysicalSlot(slot: { name: string }, signal: AbortSignal): Promise<void>;
  /**
   * Moves a slot forward to at most `target`, never past what this standby has replayed and never backward; resolves
   * to where the slot is now. On a connection of its own: an advance can hang (FACTS 2).
   */
  advanceLogicalSlot(
    slot: { name: string; database: string; target: Lsn; catchUp?: CatchUp | undefined },
    signal: AbortSignal,
  ): Promise<SlotPosition>;
  advancePhysicalSlot(slot: { name: string; target: Lsn }, signal: AbortSignal): Promise<SlotPosition>;
  /**
   * Drops the slot unless it is active or temporary, or the server does not have that `role`; resolves to whether the slot is gone.
   * `ifInvalidated`: only an invalidated physical slot, whose walsender is terminated first.
   */
  dropSlot(
    slot: { name: string; type: 'logical' | 'physical'; role?: Role; ifInvalidated?: boolean },
    signal: AbortSignal,
  ): Promise<boolean>;
  /** On a standby: ends the walsender that serves this logical slot, if one does. */
  endReader(slot: { name: string }, signal: AbortSignal): Promise<void>;
  /** `ALTER SYSTEM SET hot_standby_feedback`, or RESET, and a reload. */
  setFeedback(mode: FeedbackMode, signal: AbortSignal): Promise<void>;
  /** `ALTER SYSTEM SET` or `RESET` of each, and one reload. */
  alterSettings(changes: readonly SettingChange[], signal: AbortSignal): Promise<void>;
  /** Adds `dbname` to `primary_conninfo` if it has none, and reloads. The other settings in it, including the password, stay. */
  setUpstreamDatabase(database: string, signal: AbortSignal): Promise<void>;

  /**
   * The file copy: reads the slots' state files and the snapshots of their restart positions from the primary, stops
   * this server, puts them in place, starts it again. Slots that cannot be read are left out and reported; nothing is
   * stopped when none can. A crash at any point leaves each slot either as it was or complete, and `copyWasInterrupted` true.
   * `confirmStop` is called right before the stop. If it throws, the copy is undone and the server keeps running.
   */
  copySlots(request: CopyRequest, signal: AbortSignal, confirmStop?: ConfirmStop): Promise<CopyResult>;
  /**
   * What a primary has saved of the slots of its `last` poll; null = it has not shut down cleanly. Absent = the data directory is
   * not visible.
   */
  readonly positionsAtShutdown?: (last: ServerLook) => Promise<ReadonlyMap<string, Lsn> | null>;
  /** Whether an earlier agent stopped the server for a copy and did not start it again. */
  copyWasInterrupted(): Promise<boolean>;
  /** Starts the server after an interrupted copy. Does nothing if there was none. */
  startAfterCopy(signal: AbortSignal): Promise<void>;

  /**
   * The ledger of this server; empty when there is none, or when the file belongs to another server. Call it only after
   * a look, which tells the system identifier. Throws LedgerError when the file exists but cannot be read.
   */
  readLedger(): Promise<Ledger>;
  writeLedger(ledger: Ledger): Promise<void>;
  /** Closes connections. */
  close(): Promise<void>;
}

/** The server did not answer, or refused. `sqlstate` null = no answer from the server. */
export class ServerError extends Error {
  override readonly name = 'ServerError';
  readonly trouble: ServerTrouble;
  readonly sqlstate: string | null;

  constructor(message: string, trouble: ServerTrouble, sqlstate: string | null, options?: ErrorOptions) {
    super(message, options);
    this.trouble = trouble;
    this.sqlstate = sqlstate;
  }
}

/** No session could be opened. */
export class LoginError extends ServerError {
  constructor({ message, trouble, sqlstate, cause }: ServerError) {
    super(message, trouble, sqlstate, { cause });
  }
}

/** Failed TLS handshakes have many codes, so this excludes the failures that other secrets cannot cure. */
export function mayBeRefusal(error: unknown): error is ServerError {
  return error instanceof ServerError && !['not_running', 'starting', 'stopping', 'timeout'].includes(error.trouble);
}

/** Whether a running server has rejected a login, or the agent lacks what it asks for, such as a password. */
export function isRefusedLogin(error: unknown): error is LoginError {
  return error instanceof LoginError && mayBeRefusal(error);
}

/** A file copy has failed before it could interrupt the server, for example at the login to the primary. */
export class CopyNotBegunError extends ServerError {
  constructor({ message, trouble, sqlstate, cause }: ServerError) {
    super(message, trouble, sqlstate, { cause });
  }
}

/** A file copy has not stopped the server, because no other standby was shown to confirm commits in its place. */
export class NoSpareError extends CopyNotBegunError {}

/** The ledger cannot be read; `empty` is the ledger to continue with. */
export class LedgerError extends Error {
  override readonly name = 'LedgerError';
  readonly empty: Ledger;

  constructor(message: string, empty: Ledger, options?: ErrorOptions) {
    super(message, options);
    this.empty = empty;
  }
}

export interface WriteListener {
  /** Called once, as soon as the server writes WAL; null = the caller does not need that. */
  readonly onWal: (() => void) | null;
  /** Called once, as soon as the server makes or drops a slot. */
  readonly onSlots: () => void;
}
