// How the loop treats each kind of action. `action.ts` declares their fields, and `agent/act/executors.ts` runs them.

import type { BackoffPolicy } from '../base/backoff.ts';
import type { Action, ActionKind, ActionOf } from './action.ts';
import { type Lane, slotLane } from './lane.ts';
import type { StoredFormat } from './stored-format.ts';

/** Which work is worth doing after an action. `agent/view/impact.ts` derives its answers from these. */
interface Consequences {
  /** The server is polled as soon as it ends. After an advance, that depends on the position that the slot has reached. */
  readonly needsPoll: boolean;
  /** It writes down what is known already, so it changes nothing about any slot. */
  readonly onlyRecords?: true;
  /** It is frequent, and the plan expects it to succeed. So its success alone is no reason to plan again. */
  readonly isRoutine?: true;
  /** No observation shows its effect, so its lane is free as soon as it ends. */
  readonly leavesNoTrace?: true;
}

interface Traits extends Consequences {
  /** Worded to follow "could not". The name of its slot is appended. */
  readonly what: string;
  readonly backoff: BackoffPolicy;
  /**
   * The separate report that already explains a failure: Consul or the server does not answer, the leader has died, or a
   * problem. Null = there is none.
   */
  readonly told: 'consul' | 'postgresql' | 'leader' | 'problem' | null;
  /**
   * It may take hours without being broken, so an agent that stops does not wait for it. PostgreSQL creates a logical slot only
   * when the running transactions have ended, and an advance reads a whole transaction, whatever its size.
   */
  readonly mayLast?: true;
  /** It makes a server run. Once the server does, its earlier failures mean nothing. */
  readonly isDoneByRunning?: true;
  /**
   * `retry`: a wrong setting or login makes it fail, so a new configuration or a reload restarts its back-off. `forget`: a new
   * cluster configuration is a new request, and ends the failure.
   */
  readonly afterNewSettings?: 'retry' | 'forget';
  /** The stored formats that it overwrites, or whose absence is its precondition. It waits while one of them is newer. */
  readonly formats?: readonly StoredFormat[];
  /** The key that is current again afterwards, if a restore of Consul had brought back an old value. */
  readonly rewrites?: 'config' | 'status' | 'history' | 'slotHistory' | 'failover' | 'sync' | 'failsafe' | 'terms';
  /** Patroni's term for the state of a managed server meanwhile. */
  readonly state?: string;
}

interface Row<K extends ActionKind> extends Traits {
  readonly lane: Lane | ((action: ActionOf<K>) => Lane);
  readonly letsWrite: boolean | ((action: ActionOf<K>) => boolean);
}

const consulBackoff: BackoffPolicy = { firstMs: 500, factor: 2, maxMs: 10_000 };
const sqlBackoff: BackoffPolicy = { firstMs: 500, factor: 2, maxMs: 30_000 };
/** For actions that run programs on this host: quick to retry after a cut connection, slow when they keep failing. */
const processBackoff: BackoffPolicy = { firstMs: 1_000, factor: 2, maxMs: 60_000 };
/** For actions that a deadline limits, such as those that decide which server may accept writes. */
const promptBackoff: BackoffPolicy = { firstMs: 100, factor: 2, maxMs: 1_000 };

const inConsul = {
  lane: 'consul:leader',
  backoff: consulBackoff,
  told: 'consul',
  letsWrite: false,
  needsPoll: false,
} as const;
const bySql = { lane: 'settings', backoff: sqlBackoff, told: 'postgresql', letsWrite: false, needsPoll: true } as const;
const onSlot = { ...bySql, lane: ({ slot }: { readonly slot: string }): Lane => slotLane(slot) };
/** Such a row compiles only after somebody has decided `letsWrite`. */
const onServer = { lane: 'server', backoff: processBackoff, told: 'problem', needsPoll: true } as const;
/** Work on files and questions to other hosts. */
const aside = { backoff: processBackoff, told: null, letsWrite: false, needsPoll: true } as const;

const hasTerm = ({ term }: { readonly term: number | null }): boolean => term !== null;

const table: { readonly [K in ActionKind]: Row<K> } = {
  end_former_session: { ...inConsul, what: 'end the Consul session of an earlier run', lane: 'consul:member' },
  publish_member: { ...inConsul, what: 'write the member key', lane: 'consul:member', onlyRecords: true },
  report_namesake: { ...inConsul, what: 'report that the member name is taken', lane: 'consul:member' },
  acquire_leader: { ...inConsul, what: 'take the leader key' },
  release_leader: { ...inConsul, what: 'release the leader key' },
  // The leader's lane waits for a poll of the server after a release, and the server is down.
  publish_status: {
    ...inConsul,
    what: 'publish the positions of the slots',
    lane: ({ replaces }) => (replaces === undefined ? 'consul:leader' : 'consul:status'),
    formats: ['status'],
    rewrites: 'status',
    onlyRecords: true,
    isRoutine: true,
  },
  publish_initialize: { ...inConsul, what: 'publish the system identifier' },
  publish_history: { ...inConsul, what: 'publish the timeline history', rewrites: 'history' },
  publish_slot_history: {
    ...inConsul,
    what: 'publish the slot history',
    formats: ['slotHistory'],
    rewrites: 'slotHistory',
  },
  register_service: {
    ...inConsul,
    what: 'register the service in Consul',
    lane: 'consul:service',
    leavesNoTrace: true,
  },
  report_check: {
    ...inConsul,
    what: 'report the health of the slots to Consul',
    lane: 'consul:service',
    onlyRecords: true,
    leavesNoTrace: true,
  },
  take_turn: { ...inConsul, what: 'take the turn to restart', lane: 'consul:turn' },
  give_turn: { ...inConsul, what: 'release the turn to restart', lane: 'consul:turn' },
  // A restart of the standby closes all its client connections, so a failed copy is not retried soon.
  copy_slots: {
    ...onServer,
    what: 'copy slots from the primary',
    backoff: { firstMs: 5_000, factor: 3, maxMs: 600_000 },
    told: 'leader',
    letsWrite: false,
    formats: ['ledger', 'copyIntent'],
    state: 'restarting',
  },
  start_after_copy: { ...onServer, what: 'start PostgreSQL after the slot copy', letsWrite: false, state: 'starting' },
  set_feedback: { ...bySql, what: 'change hot_standby_feedback' },
  hurry_feedback: { ...bySql, what: 'trigger hot standby feedback' },
  reconnect: { ...bySql, what: 'reconnect to the upstream server' },
  alter_settings: { ...bySql, what: 'change settings' },
  set_upstream_database: { ...bySql, what: 'add dbname to primary_conninfo' },
  sync_slots: { ...bySql, what: "run PostgreSQL's native slot synchronization", afterNewSettings: 'retry' },
  try_sync: {
    ...bySql,
    what: "switch ready copies to PostgreSQL's native slot synchronization",
    afterNewSettings: 'retry',
  },
  pass_positions: {
    ...onServer,
    what: 'advance the WAL past the positions of consumers',
    backoff: promptBackoff,
    told: 'postgresql',
    letsWrite: true,
  },
  check_window: { ...bySql, what: 'check the WAL of an earlier promotion', lane: 'line' },
  reserve_wal: { ...bySql, what: 'adjust wal_keep_size for skipped WAL' },
  log_standby_snapshot: { ...bySql, what: 'log the running transactions', lane: 'snapshot' },
  // The key `status` may list the slot as lost.
  create_logical_slot: {
    ...onSlot,
    what: 'create the slot',
    formats: ['status'],
    mayLast: true,
    afterNewSettings: 'forget',
  },
  create_template: { ...onSlot, what: 'create the template slot', mayLast: true, afterNewSettings: 'forget' },
  copy_from_template: { ...onSlot, what: 'use the template to create the slot' },
  set_failover: { ...onSlot, what: 'change the failover flag of the slot' },
  move_idle_slot: { ...onSlot, what: 'advance the idle slot' },
  create_physical_slot: { ...onSlot, what: 'create the physical slot', afterNewSettings: 'forget' },
  advance_logical_slot: { ...onSlot, what: 'advance the slot', mayLast: true, isRoutine: true },
  advance_physical_slot: { ...onSlot, what: 'advance the physical slot', isRoutine: true },
  // The key `status` may list the slot as still needed.
  drop_slot: { ...onSlot, what: 'drop the slot', formats: ['status'] },
  probe_slot: { ...onSlot, what: 'read the WAL of the slot', mayLast: true, needsPoll: false, leavesNoTrace: true },
  check_drained: { ...onSlot, what: 'check for undelivered changes in the slot' },
  end_reader: { ...onSlot, what: 'disconnect the consumer on this standby from the slot' },
  save_ledger: {
    ...aside,
    what: 'save the ledger',
    lane: 'ledger',
    backoff: sqlBackoff,
    needsPoll: false,
    onlyRecords: true,
  },

  // `ha: manage` only.

  claim_initialize: {
    ...inConsul,
    what: 'take the bootstrap lock',
    lane: 'consul:initialize',
    formats: ['terms', 'member'],
  },
  finish_initialize: { ...inConsul, what: 'publish the completed bootstrap', lane: 'consul:initialize' },
  give_up_initialize: { ...inConsul, what: 'release the bootstrap lock', lane: 'consul:initialize' },
  publish_config: { ...inConsul, what: 'write the cluster configuration', rewrites: 'config' },
  publish_terms: { ...inConsul, what: "publish the leader's term", formats: ['terms'], rewrites: 'terms' },
  publish_sync: { ...inConsul, what: 'publish the synchronous standbys', rewrites: 'sync' },
  publish_failsafe: { ...inConsul, what: 'publish the member list for failsafe mode', rewrites: 'failsafe' },
  publish_lease: { ...inConsul, what: 'publish the terms of the lease', lane: 'consul:lease', backoff: promptBackoff },
  evict_leader: { ...inConsul, what: 'evict the unresponsive leader', lane: 'consul:lease', backoff: promptBackoff },
  write_back: {
    ...inConsul,
    what: 'write back the keys that a restored snapshot has undone',
    lane: 'consul:restore',
    backoff: promptBackoff,
  },
  ask_failsafe: {
    ...aside,
    what: 'ask the other members for failsafe consent',
    lane: 'failsafe',
    backoff: promptBackoff,
    leavesNoTrace: true,
  },
  clear_failover: { ...inConsul, what: 'delete the switchover or failover request', rewrites: 'failover' },
  bootstrap: {
    ...onServer,
    what: 'bootstrap the cluster',
    letsWrite: true,
    state: 'initializing new cluster',
    isDoneByRunning: true,
  },
  clone: {
    ...onServer,
    what: 'copy the data of another member',
    letsWrite: false,
    state: 'creating replica',
    afterNewSettings: 'retry',
    isDoneByRunning: true,
  },
  restore_data: {
    ...onServer,
    what: 'restore the data from a backup',
    letsWrite: false,
    state: 'creating replica',
    isDoneByRunning: true,
  },
  bring_slots: {
    ...onServer,
    what: 'copy the slots before the first start (they are copied afterwards)',
    told: null,
    letsWrite: false,
    state: 'creating replica',
    afterNewSettings: 'retry',
    isDoneByRunning: true,
  },
  end_copy: { ...aside, what: 'end the copy', lane: 'copy', backoff: promptBackoff },
  remove_data: {
    ...onServer,
    what: 'clear the data directory',
    told: null,
    letsWrite: false,
    state: 'stopped',
    isDoneByRunning: true,
  },
  archive_wal: {
    ...aside,
    what: 'archive the remaining WAL',
    lane: 'archive',
    backoff: { firstMs: 1_000, factor: 2, maxMs: 10_000 },
    told: 'problem',
    mayLast: true,
  },
  start_server: { ...onServer, what: 'start PostgreSQL', letsWrite: hasTerm, state: 'starting', isDoneByRunning: true },
  // Fencing must not wait for the action that it interrupts.
  stop_server: {
    ...onServer,
    what: 'stop PostgreSQL',
    lane: ({ mode }) => (mode === 'immediate' ? 'fence' : 'server'),
    backoff: promptBackoff,
    letsWrite: false,
    state: 'stopping',
  },
  take_over_leader: { ...inConsul, what: 'take over the leader key of an earlier run' },
  // A lane of its own: a checkpoint may take minutes, and the server must remain fenceable.
  checkpoint: { ...bySql, what: 'write a checkpoint', lane: 'checkpoint', backoff: promptBackoff },
  record_term: {
    ...aside,
    what: "record the server's leadership term",
    lane: 'ledger',
    backoff: promptBackoff,
    formats: ['term'],
  },
  record_scope: { ...aside, what: "record the server's scope", lane: 'ledger', formats: ['scope'] },
  save_config: {
    ...aside,
    what: 'save a local copy of the cluster configuration',
    lane: 'ledger',
    backoff: sqlBackoff,
  },
  promote: { ...onServer, what: 'promote PostgreSQL', backoff: promptBackoff, letsWrite: true },
  follow: { ...bySql, what: 'configure PostgreSQL to stream from the leader', told: null, afterNewSettings: 'retry' },
  read_line: { ...aside, what: 'ask the remote primary for its timeline', lane: 'line', afterNewSettings: 'retry' },
  // `promote-cluster` waits to hear of a demotion.
  read_remote_slots: {
    ...aside,
    what: 'read the slots of the remote primary',
    lane: 'remote_slots',
    backoff: { firstMs: 500, factor: 2, maxMs: 5_000 },
    needsPoll: false,
    leavesNoTrace: true,
  },
  compare_wal: {
    ...aside,
    what: "compare the local WAL with the leader's",
    lane: 'line',
    told: 'leader',
    afterNewSettings: 'retry',
  },
  rewind: {
    ...onServer,
    what: 'rewind the data',
    letsWrite: false,
    state: 'running pg_rewind',
    afterNewSettings: 'retry',
  },
  configure_server: { ...bySql, what: 'configure PostgreSQL', told: 'problem', afterNewSettings: 'retry' },
  // Each request is attempted once, so a back-off would only delay the operator's next one.
  restart_server: {
    ...onServer,
    what: 'restart PostgreSQL',
    backoff: promptBackoff,
    told: null,
    letsWrite: hasTerm,
    state: 'restarting',
  },
};

export function traitsOf(kind: ActionKind): Traits {
  return table[kind];
}

/** What an action occupies while it runs. Actions of one lane never run at the same time, and no lane waits for another (S5). */
export function laneOf<K extends ActionKind>(action: ActionOf<K>): Lane {
  const { lane }: Row<K> = table[action.kind];
  return typeof lane === 'string' ? lane : lane(action);
}

/** Whether a server may accept writes after the action (L1): the lifeline must know the lease before it begins. */
export function letsWrite<K extends ActionKind>(action: ActionOf<K>): boolean {
  const { letsWrite: answer }: Row<K> = table[action.kind];
  return typeof answer === 'boolean' ? answer : answer(action);
}

export function mayLast({ kind }: Action): boolean {
  return table[kind].mayLast === true;
}
