import type { HistoryEntry, Member, SlotHistoryEntry, Status } from './cluster.ts';
import type { DiscardOptions, Led, RewindOptions } from './disk.ts';
import type { FailsafeAnswer, FailsafeCall } from './failsafe.ts';
import type { CheckpointFound, RemoteLine, SyncState, Term, Upstream } from './lead.ts';
import type { LeaseRecord, LeaseTerms } from './lease.ts';
import type { CopyRequest, CopyResult, FirstSlots, Ledger } from './local.ts';
import type { Lsn } from './lsn.ts';
import type { PendingRestart, Recheck, RestartReason, ServerPlan, SettingsReport } from './managed.ts';
import type { Reason } from './reason.ts';
import type { Links, RemoteQuestion, RemoteSlots, RemoteStandbyEnd } from './remote-slots.ts';
import type { FeedbackMode, Role, ServerTrouble, SettingChange } from './server.ts';
import type { CheckState, ServiceState } from './service.ts';
import type { SkipTarget } from './skip-target.ts';
import type { CatchUp, LastAdvance, SlotPosition } from './slot.ts';
import type { DataSource } from './source.ts';
import type { SkipWindow, TimelineRange, WalReserve } from './wal-skip.ts';

/** The indexes of a Consul key after a write. */
export interface Written {
  readonly createIndex: number;
  readonly modifyIndex: number;
}

/** A value that a restore of Consul has undone. `origin`: its index before. `index`: the version to replace, 0 = missing. */
export type Remembered = { readonly origin: number; readonly index: number } & (
  | { readonly name: 'config'; readonly value: string }
  | { readonly name: 'sync'; readonly value: SyncState }
  | { readonly name: 'terms'; readonly value: readonly Term[] }
  | { readonly name: 'failsafe'; readonly value: ReadonlyMap<string, string> }
  | { readonly name: 'lease'; readonly value: LeaseRecord }
);

/**
 * Everything that the agent can do, declared once: the fields of each action and its result. The union and two tables derive from
 * this interface, so an action does not compile without its row in `action-table.ts` and its executor.
 */
export interface ActionKinds {
  /** Ends the session of an earlier run of this agent, which still holds this member's key. */
  end_former_session: { fields: { session: string }; result: null };
  /**
   * `former`: the session that holds the key now, from an earlier run or from before a change of `ttl`; null = none. One
   * transaction moves the key, so that the member never disappears. Then that session is ended.
   */
  publish_member: { fields: { session: string; former: string | null; member: Member }; result: Written };
  /** Tells the cluster that another agent holds this member's key. */
  report_namesake: { fields: { session: string; connUrl: string }; result: Written };
  /** `initialize`: the `ModifyIndex` of that key; null = it is missing. A member that begins a bootstrap changes it. */
  /** `outdated`: the `ModifyIndex` of a lock that a restore of Consul brought back. The same transaction deletes it. */
  acquire_leader: {
    /** `lease`: the `ModifyIndex` of that key; absent = it is missing. A later lease could outlast the lock delay. */
    fields: { session: string; initialize: number | null; outdated: number | null; lease?: number };
    result: Written;
  };
  /** Releases the key, so that no lock delay follows. `term`: also ends the extended lease, and only in that term. */
  release_leader: { fields: { session: string; term?: number }; result: null };
  publish_status: {
    /** `listed`: new positions for that version of the key `sync`, in the same transaction. */
    fields: {
      session: string;
      status: Status;
      legacyOptime: boolean;
      listed?: { sync: SyncState; index: number };
      /** The leader key is released already, so only the version with this index is replaced. */
      replaces?: number;
    };
    result: Written;
  };
  /** Writes the scope's system identifier if the key is missing, or in place of the version with the index `replaces`. */
  publish_initialize: { fields: { session: string; systemIdentifier: string; replaces?: number }; result: Written };
  publish_history: { fields: { session: string; history: readonly HistoryEntry[] }; result: Written };
  /** `index`, here and below: the `ModifyIndex` of the key as read, 0 = missing. If it has changed, the write is refused. */
  publish_slot_history: {
    fields: { session: string; slotHistory: readonly SlotHistoryEntry[]; index: number };
    result: Written;
  };
  register_service: { fields: { service: ServiceState }; result: null };
  report_check: { fields: { check: CheckState }; result: 'updated' | 'unknown' };
  take_turn: { fields: { session: string }; result: Written };
  give_turn: { fields: { session: string }; result: null };

  /** Runs only while the session still holds the restart turn. */
  copy_slots: { fields: { session: string; request: CopyRequest }; result: CopyResult };
  start_after_copy: { fields: object; result: null };
  /** `off`: only for a moment, so that the upstream forgets the old catalog_xmin. */
  set_feedback: { fields: { mode: FeedbackMode }; result: null };
  /** Makes the standby send feedback now, by a reload, instead of within wal_receiver_status_interval (10 s). */
  hurry_feedback: { fields: object; result: null };
  /** Makes the standby connect to its upstream now, by a reload, instead of within wal_retrieve_retry_interval (5 s). */
  reconnect: { fields: object; result: null };
  /** Uses ALTER SYSTEM and a reload. `why`: for the log. */
  alter_settings: { fields: { changes: readonly SettingChange[]; why: string }; result: null };
  /** Adds the database that PostgreSQL's own synchronisation needs to `primary_conninfo`; the rest stays as it is. */
  set_upstream_database: { fields: { database: string }; result: null };
  /** Synchronises slots once, now. A running worker is woken for it; without one, a function call does it. */
  sync_slots: { fields: object; result: null };
  /** Succeeds only if PostgreSQL's synchronization reaches the primary, whether or not a slot here then blocks it. */
  try_sync: { fields: object; result: null };
  /**
   * On a primary: moves its WAL beyond that position, after which clients may write. The result is where the WAL was before.
   * `beyond` null = it is there already.
   */
  pass_positions: { fields: { beyond: Lsn | null }; result: { before: Lsn; warnings: readonly string[] } };
  /** On a primary: reads whether anything committed in the skip window of an earlier promotion. */
  check_window: { fields: { range: TimelineRange }; result: SkipWindow['commits'] };
  /** Exempts skipped WAL from `max_slot_wal_keep_size`; null = ends the exemption. */
  reserve_wal: { fields: { reserve: WalReserve | null }; result: null };
  /** On the primary: logs the running transactions. Slots in creation, or with an old start, need that to go on (FACTS 2). */
  log_standby_snapshot: { fields: object; result: null };

  /** The result is where its consumer begins; null = somebody else has created a slot of that name meanwhile. */
  create_logical_slot: {
    /** `isUndeclared`: it replaces a consumer's own slot, which slotkeeper must not drop for lack of a declaration. */
    fields: { slot: string; database: string; plugin: string; failover: boolean; isUndeclared?: true };
    result: Lsn | null;
  };
  /** A template slot on a standby (`templateName`). */
  create_template: { fields: { slot: string; database: string }; result: null };
  /** On a standby: copies the template and advances the copy to at most `target`. The result is the copy's position. */
  copy_from_template: {
    fields: { slot: string; template: string; database: string; plugin: string; target: Lsn };
    result: Lsn;
  };
  /** On the primary, PostgreSQL 17+: sets or removes an idle slot's `failover` mark. */
  set_failover: { fields: { slot: string; failover: boolean }; result: null };
  /**
   * On the primary: moves an idle slot past WAL that holds nothing for its consumer; null = changes wait for the consumer.
   * `waiting`: the standbys that need this, each with its templates. `from`: only from this position.
   */
  move_idle_slot: {
    fields: { slot: string; database: string; plugin: string; waiting: readonly string[]; from?: Lsn };
    result: Lsn | null;
  };
  create_physical_slot: { fields: { slot: string }; result: null };
  advance_logical_slot: {
    fields: { slot: string; database: string; target: Lsn; catchUp?: CatchUp };
    result: SlotPosition;
  };
  advance_physical_slot: { fields: { slot: string; target: Lsn }; result: SlotPosition };
  /**
   * Runs only while the server still has the `role` that the plan saw. A leftover on a standby becomes the consumer's own slot
   * once the standby is promoted. The result says whether the slot is gone; an active slot stays.
   */
  drop_slot: {
    /** `ifDrainedIn`: the slot's database, if the slot may be dropped only while it has no undelivered changes. */
    fields: {
      slot: string;
      type: 'logical' | 'physical';
      role: Role;
      why: string;
      ifDrainedIn?: string;
      /** Only if this physical slot is invalidated, and then even while it is in use. */
      ifInvalidated?: boolean;
      /** The physical slot is created again at once, without the xmin that it had. */
      andRecreate?: boolean;
    };
    result: boolean;
  };
  /** On a standby: reads the WAL of a slot that PostgreSQL synchronizes, up to `target`, without moving the slot. */
  probe_slot: { fields: { slot: string; database: string; target: Lsn }; result: { readonly readMs: number } };
  /** Checks an idle logical slot of a primary without moving it. True = it has no undelivered changes. */
  check_drained: { fields: { slot: string; database: string }; result: boolean };
  /** On a standby: ends the stream of a consumer that reads from this copy instead of from the primary. */
  end_reader: { fields: { slot: string }; result: null };
  save_ledger: { fields: { ledger: Ledger }; result: null };

  // `ha: manage` only.

  /** Begins a bootstrap by locking the key with the session, so that the lock ends when the agent dies. */
  claim_initialize: { fields: { session: string }; result: Written };
  /** Ends a bootstrap: writes the system identifier and releases the lock. */
  finish_initialize: { fields: { session: string; systemIdentifier: string }; result: Written };
  give_up_initialize: { fields: { session: string }; result: null };
  /** Writes the configuration where Consul has none or an old one: the last known one, or `bootstrap.dcs`. */
  publish_config: { fields: { session: string; text: string; index: number }; result: Written };
  publish_terms: { fields: { session: string; terms: readonly Term[]; index: number }; result: Written };
  /** `settles`: writes the same value again, so that no earlier write over the same version can still succeed. */
  publish_sync: { fields: { session: string; sync: SyncState; index: number; settles: boolean }; result: Written };
  /** The members that a leader must ask when Consul is down, by name, with their URLs; null = deletes the key. */
  publish_failsafe: {
    fields: { session: string; members: ReadonlyMap<string, string> | null; index: number };
    result: Written | null;
  };
  publish_lease: {
    fields: { session: string; term: number; record: Extract<LeaseRecord, { over: number }> };
    result: Written;
  };
  /** Deletes a silent leader's keys, if the lease (`index`), the heartbeat, the configuration and the consents have these versions (L16). */
  evict_leader: {
    fields: { terms: LeaseTerms; index: number; beat: number; config: number; consents: ReadonlyMap<string, number> };
    result: Written;
  };
  /** Needs no lock (L12). `request`: the version of a finished request that came back in `failover`, to delete; null = none. */
  write_back: { fields: { values: readonly Remembered[]; request: number | null }; result: Written };
  /** Asks every other member whether this leader may go on without Consul (L11). */
  ask_failsafe: {
    fields: { term: number; ttlSeconds: number; members: ReadonlyMap<string, string>; call: FailsafeCall };
    result: ReadonlyMap<string, FailsafeAnswer>;
  };
  /** Deletes an operator's request if it is still the one that was read. `why`: why it was not done; null = it was. */
  clear_failover: { fields: { index: number; why: Reason | null }; result: null };

  /** Runs initdb or a custom method, as the agent's file says. Ends with a running primary if `initialize` is still locked. */
  bootstrap: { fields: { session: string; plan: ServerPlan }; result: null };
  /**
   * Copies `source`, or uses `methods` (replica methods; empty = those of the agent's file). No server runs afterwards.
   * `isAskedFor`: by `reinit`. `config`: the cluster configuration to save with the copy.
   */
  clone: {
    fields: { source: DataSource; url: string; methods: readonly string[]; isAskedFor?: true; config?: string };
    result: null;
  };
  /** Restores the data from a backup, with the replica methods that need no running server. No server runs afterwards. */
  restore_data: { fields: object; result: null };
  /** Puts slots into data that was never started. The first start reads them, so they need no restart. */
  bring_slots: { fields: { request: FirstSlots }; result: CopyResult };
  /** Aborts a running copy or rewind, because its data will be removed. */
  end_copy: { fields: object; result: null };
  /** Removes what an unfinished action left, or data that can't follow the leader. `source`: only if that server can be copied. */
  remove_data: { fields: { why: Reason; source?: DataSource } & DiscardOptions; result: null };
  /** Archives the WAL that the server left unarchived as a primary. Fails while any remains. */
  archive_wal: { fields: object; result: null };
  /**
   * `term`: the term in which it may accept writes; null = it starts as a standby. The result lists settings that could not be
   * applied as planned.
   */
  start_server: { fields: { plan: ServerPlan; term: number | null }; result: PendingRestart };
  /** `successors`: in a handover, the members of which one must receive the shutdown checkpoint. */
  stop_server: {
    fields: { mode: 'fast' | 'immediate'; why: Reason; successors?: readonly string[] };
    /** For a handover: the consumers' positions just before the stop. */
    result: ReadonlyMap<string, Lsn> | null;
  };
  /**
   * Takes the leader key over from a session of an earlier run, which nobody renews. One transaction moves the key, so that
   * nobody else can get it in between.
   */
  take_over_leader: { fields: { session: string; former: string }; result: Written };
  /** On a primary that will hand over: writes a checkpoint, so that the one at its shutdown is short. */
  checkpoint: { fields: object; result: null };
  /** Records next to the data in which term the running server may accept writes (L7). */
  record_term: { fields: { term: number; led: Led }; result: null };
  /** Records next to the data in which scope it is led. */
  record_scope: { fields: { scope: string }; result: null };
  /** Saves the cluster's configuration next to the data. */
  save_config: { fields: { text: string }; result: null };
  /**
   * Runs only while the session holds `leader`, which is checked in Consul right before. `beyond`: clients may write only after
   * the WAL has passed this position, which consumers of the former leader may have reached. Null = none.
   */
  promote: {
    fields: {
      session: string;
      term: number;
      newestTimeline: number;
      beyond: Lsn | null;
      /** Copies to advance first, as far as a short time allows. */
      advances?: readonly LastAdvance[];
    } & Pick<SkipTarget, 'extension'>;
    result: { warnings: readonly string[] };
  };
  /** Changes the upstream of a running standby, by a reload where that is enough. */
  follow: { fields: { plan: ServerPlan }; result: null };
  /** Reads the remote primary's timeline history; refused if that server belongs to another database cluster. */
  read_line: { fields: { source: Upstream; systemIdentifier: string }; result: RemoteLine };
  /**
   * Reads the remote primary's slots; null = that server is a standby itself. `links`: what the physical slots here held before
   * the request.
   */
  read_remote_slots: { fields: { question: RemoteQuestion; links: Links }; result: RemoteSlots | RemoteStandbyEnd };
  /** Checks whether the leader's WAL contains the latest checkpoint of the data here. */
  compare_wal: { fields: { source: DataSource; url: string }; result: CheckpointFound };
  /** Runs pg_rewind against `source`. No server runs afterwards. */
  rewind: { fields: { source: DataSource; url: string } & RewindOptions; result: null };
  /** Writes PostgreSQL's configuration files, and reloads changed ones. The result lists settings that need a restart. */
  configure_server: { fields: { plan: ServerPlan; recheck?: Recheck }; result: PendingRestart | SettingsReport };
  /** `term`: the term in which it may accept writes again; null = it is a standby. */
  restart_server: { fields: { plan: ServerPlan; term: number | null; why: RestartReason }; result: PendingRestart };
}

export type ActionKind = keyof ActionKinds;
export type ActionOf<K extends ActionKind> = { readonly kind: K } & Readonly<ActionKinds[K]['fields']>;
export type Action = { [K in ActionKind]: ActionOf<K> }[ActionKind];
export type ResultOf<K extends ActionKind> = ActionKinds[K]['result'];

/** How an action ended. `atMs` are monotonic milliseconds. */
export type Outcome = { readonly startedAtMs: number; readonly endedAtMs: number } & (
  | {
      readonly kind: 'done';
      readonly done: { [K in ActionKind]: { readonly action: ActionOf<K>; readonly result: ResultOf<K> } }[ActionKind];
    }
  | { readonly kind: 'failed'; readonly action: Action; readonly failure: ActionFailure }
);

export type Done = Extract<Outcome, { kind: 'done' }>['done'];
export type DoneOf<K extends ActionKind> = Extract<Done, { readonly action: { readonly kind: K } }>;

/** TypeScript does not narrow a union by a property of a property. */
export function isDone<K extends ActionKind>(kind: K, done: Done): done is DoneOf<K> {
  return done.action.kind === kind;
}

export interface ActionFailure {
  readonly message: string;
  /** PostgreSQL's code, when PostgreSQL refused. */
  readonly sqlstate: string | null;
  /** What was wrong with the server that was asked; null = the failure concerned no server. */
  readonly trouble: ServerTrouble | null;
  /** Consul no longer knows this agent's session. */
  readonly sessionDead: boolean;
  /** A transaction was refused because something has changed since the view. Nothing is wrong: the next view decides again. */
  readonly refused: boolean;
  /** No session could be opened, so the error says nothing about the action's subject. */
  readonly isAtLogin?: true;
  /** A file copy has failed before it stopped the server. */
  readonly isBeforeRestart?: true;
  /** Of a file copy: no other standby was shown to confirm commits. */
  readonly lacksSpare?: true;
}

/** What an action tries, without the details that change from turn to turn. Failures are counted for each attempt. */
export interface Attempt {
  readonly kind: ActionKind;
  /** The name of its slot, or the names of its settings. */
  readonly about: readonly string[];
}

/** An attempt as a map key, and as logs and metrics name it. It is never parsed. */
export type AttemptKey = ActionKind | `${ActionKind}:${string}`;

export function attemptOf(action: Action): Attempt {
  // A setting that can't be changed must not block changes of others (S5).
  if (action.kind === 'alter_settings') return { kind: action.kind, about: action.changes.map(({ name }) => name) };
  return { kind: action.kind, about: 'slot' in action ? [action.slot] : [] };
}

export function attemptKey({ kind, about }: Attempt): AttemptKey {
  return about.length === 0 ? kind : `${kind}:${about.join('+')}`;
}

export function keyOf(action: Action): AttemptKey {
  return attemptKey(attemptOf(action));
}
