import type { DiscardOptions, DiskState, Led, NotesOnDisk, RewindOptions } from '../domain/disk.ts';
import type { DataSource } from '../domain/source.ts';
import type { CheckpointFound, Guard, Leaving, RemoteLine, Upstream } from '../domain/lead.ts';
import type { WatchdogNeeds, WitnessConnection } from '../domain/lease.ts';
import type { CopyResult, FirstSlots } from '../domain/local.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { SkipTarget } from '../domain/skip-target.ts';
import type { UrlAddress } from '../domain/url.ts';
import type { SkipWarning } from '../domain/wal-skip.ts';
import type { ConfigureMode, PendingRestart, ServerPlan } from '../domain/managed.ts';
import type { Measured } from '../domain/progress.ts';
import type { RemoteQuestion, RemoteSlots, RemoteStandbyEnd } from '../domain/remote-slots.ts';

/**
 * The server's whole life, where slotkeeper manages it (`ha: manage`); `LocalServer` is what is asked of it while it
 * runs. `managed-server.ts` is the real one; the simulator has its own. Every call ends soon after its signal is
 * aborted. What it had begun is then undone, or the next `inspect` reports it. All throw ServerError.
 */
export interface ManagedServer {
  readonly witness: WitnessPort;
  /** The contents of the data directory. Meaningful only while no server runs there. */
  inspect(signal: AbortSignal): Promise<DiskState>;
  /** The notes that earlier runs of the agent left beside the data. Works whether or not the server runs. */
  recall(signal: AbortSignal): Promise<NotesOnDisk>;
  /** Saves the cluster configuration beside the data of a running server. Takes only a moment. */
  saveConfig(text: string, signal: AbortSignal): Promise<void>;
  /**
   * Makes a cluster in an empty directory by the configured method, configures it, starts it as a primary, creates the
   * configured users and runs `post_bootstrap`. Until all of that is done the directory counts as unfinished. `mayOpen`
   * is called right before clients are let in. If it rejects, clients stay locked out and the new cluster is not used.
   */
  bootstrap(plan: ServerPlan, mayOpen: () => Promise<unknown>, signal: AbortSignal): Promise<void>;
  /**
   * Copies the data of `source` into an empty directory, by the first configured replica method that succeeds. The
   * result is ready to start as a standby of `source`. `url` is the connection URL in the member key of `source`.
   * `isAskedFor`: by an operator, so WAL and tablespaces that have outlived this member's former data are deleted.
   * `config`: the cluster configuration, which is saved before the copy counts as finished.
   */
  clone(
    source: DataSource,
    url: string,
    signal: AbortSignal,
    methods?: readonly string[],
    isAskedFor?: boolean,
    config?: string,
  ): Promise<void>;
  /** As `clone`, but from a backup: by the first replica method that succeeds and needs no running server. */
  restore(signal: AbortSignal): Promise<void>;
  /**
   * Puts slots into a copy that has never been started, so that its server has them from its first start on. Slots that
   * would not be safe there are left out, with the reason.
   */
  bringSlots(request: FirstSlots, signal: AbortSignal): Promise<CopyResult>;
  /** Aborts a running `clone`, `restore` or `rewind`, which then throws soon; what it leaves behind counts as unfinished. */
  endCopy(): void;
  /** How far the running `clone`, `restore` or `rewind` is. Never rejects. Absent = this server cannot tell. */
  readonly measureCopy?: () => Promise<Measured>;
  /** Deletes the data, or moves it aside if a person may still need it. Never while a server runs there. */
  removeData(signal: AbortSignal, options?: DiscardOptions): Promise<void>;
  /** Why the data could not be replaced by a copy of `source`; null = no obstacle is known. */
  copyObstacle(source: DataSource, signal: AbortSignal): Promise<string | null>;
  /** Archives the WAL that the server left unarchived as a primary. Throws while any remains. */
  archiveWal(signal: AbortSignal): Promise<void>;
  /**
   * Starts the server. With a term it is a primary that may accept writes in that term, which is recorded beside the
   * data first (L7). Without a term it is a standby of `plan.upstream`. Resolves when the server accepts connections,
   * or runs and is still in recovery. The result names the settings that take effect only at another restart.
   */
  start(plan: ServerPlan, term: number | null, signal: AbortSignal): Promise<PendingRestart>;
  /**
   * Resolves when no server runs there any more. `fast`: disconnects clients, and also ends logical walsenders that
   * would block the shutdown. `immediate`: no write is accepted from the moment of the call on, at the price of a crash
   * recovery. `successors`: the members that may lead next. A fast stop then waits only for one of them.
   * `onPositions` gets the consumers' last positions before a fast stop.
   */
  stop(
    mode: 'fast' | 'immediate',
    signal: AbortSignal,
    successors?: readonly string[],
    onPositions?: (confirmed: ReadonlyMap<string, Lsn>) => void,
  ): Promise<void>;
  /**
   * Records the term, runs `pre_promote`, promotes, and resolves when the server accepts writes. The new timeline's
   * number is greater than `newestTimeline`, because PostgreSQL cannot tell two timelines of the same number apart.
   * Clients can write only after the WAL has passed the target of `skip`.
   */
  promote(
    term: number,
    newestTimeline: number,
    skip: SkipTarget | null,
    signal: AbortSignal,
    warn?: SkipWarning,
  ): Promise<void>;
  /**
   * The last part of `promote`, for a server that is already promoted: moves its WAL past `beyond`. Resolves to the end
   * of WAL before that.
   */
  passPositions(beyond: Lsn | null, signal: AbortSignal, warn?: SkipWarning): Promise<Lsn>;
  /** Runs a checkpoint on a running server, however long that takes. Then throws 28P01 if a configured password is rejected. */
  checkpoint(signal: AbortSignal): Promise<void>;
  /** Records the term in which a running primary may accept writes (L7). Takes only a moment. */
  recordTerm(term: number, led: Led, signal: AbortSignal): Promise<void>;
  /** Records the scope that a running server's data belongs to. Takes only a moment. */
  recordScope(scope: string, signal: AbortSignal): Promise<void>;
  /** Writes the replication settings of a standby; a reload, or (below PostgreSQL 13) a restart. */
  follow(plan: ServerPlan, signal: AbortSignal): Promise<void>;
  /** The timeline history of another server, and whether it is a primary. Throws if it has another system identifier. */
  readLine(source: Upstream, systemIdentifier: string, signal: AbortSignal): Promise<RemoteLine>;
  /** The slots of a running primary of another cluster, or how far a standby there is. Throws if it has another system identifier. */
  readRemoteSlots(question: RemoteQuestion, signal: AbortSignal): Promise<RemoteSlots | RemoteStandbyEnd>;
  /** Whether the WAL of the running primary `source` contains the latest checkpoint of the data here. */
  compareWal(source: DataSource, url: string, signal: AbortSignal): Promise<CheckpointFound>;
  /** Runs pg_rewind against the running primary `source`. Then the directory is that of a standby of `source`. */
  rewind(source: DataSource, url: string, signal: AbortSignal, options?: RewindOptions): Promise<void>;
  /** Writes configuration files that differ, and reloads a running server. Resolves to the settings that need a restart. */
  configure(plan: ServerPlan, signal: AbortSignal, mode?: ConfigureMode): Promise<PendingRestart>;
  /** Why a running server would not start again with its present configuration; null = no obstacle is known. */
  startObstacle(signal: AbortSignal): Promise<string | null>;
  /** Stops and starts it in its role; resolves as `start` does. Also throws if it came back with its last working settings. */
  restart(plan: ServerPlan, signal: AbortSignal): Promise<PendingRestart>;
}

/** The leader's server, `WitnessConnection.signature`, and how long the connection stays open for the leader to see it. */
export interface Voucher {
  readonly host: string;
  readonly port: number;
  readonly signature: string;
  readonly holdMs: number;
}

/** Vouchers travel through the leader's PostgreSQL server, so agents need no contact with each other (L16). */
export interface WitnessPort {
  /** Logs in to the leader's server, then calls `bind`, and vouches only if that returns true. */
  vouch(voucher: Voucher, bind: () => boolean, signal: AbortSignal): Promise<void>;
  /** The system identifier of that server if it accepts writes; null = it does not. */
  primaryAt(server: UrlAddress, signal: AbortSignal): Promise<string | null>;
  /** The connections of witnesses to the local server. */
  connections(signal: AbortSignal): Promise<readonly WitnessConnection[]>;
}

/** The process that stops the server when its agent cannot (L1). `lifeline.ts` is the real one; the simulator has its own. */
export interface Lifeline {
  /** Resolves when the lifeline has confirmed the message: the new guard or the later deadline is in force from then on. */
  guard(guard: Guard): Promise<void>;
  /** Why the required watchdog could not guard a lease of this length; null = it could. Absent = none is required. */
  readonly watchdogObstacle?: (leaseMs: number) => Promise<string | null>;
  /** Null = no device is usable. Absent = the watchdog is off. */
  readonly watchdogNeeds?: () => Promise<WatchdogNeeds | null>;
  /** `for_successor`: the server runs on until the lease's end, since another agent is about to take over. */
  close(leaving: Leaving): Promise<void>;
}
