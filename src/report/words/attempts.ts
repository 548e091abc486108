import type { ActionKind } from '../../domain/action.ts';

/**
 * The separate report that already explains why an action fails: Consul or the server does not answer, the leader has
 * died, or a problem. Null = there is none.
 */
export type ToldCause = 'consul' | 'postgresql' | 'leader' | 'problem' | null;

/** What could not be done, worded to follow "could not". If the action concerns a slot, the slot's name is appended. */
const attempts: Readonly<Record<ActionKind, readonly [what: string, told: ToldCause]>> = {
  end_former_session: ['end the Consul session of an earlier run', 'consul'],
  publish_member: ['write the member key', 'consul'],
  report_namesake: ['report that the member name is taken', 'consul'],
  acquire_leader: ['take the leader key', 'consul'],
  take_over_leader: ['take over the leader key of an earlier run', 'consul'],
  release_leader: ['release the leader key', 'consul'],
  publish_status: ['publish the positions of the slots', 'consul'],
  publish_initialize: ['publish the system identifier', 'consul'],
  publish_history: ['publish the timeline history', 'consul'],
  publish_slot_history: ['publish the slot history', 'consul'],
  publish_config: ['write the cluster configuration', 'consul'],
  publish_terms: ["publish the leader's term", 'consul'],
  publish_sync: ['publish the synchronous standbys', 'consul'],
  publish_failsafe: ['publish the member list for failsafe mode', 'consul'],
  publish_lease: ['publish the terms of the lease', 'consul'],
  evict_leader: ['evict the unresponsive leader', 'consul'],
  write_back: ['write back the keys that a restored snapshot has undone', 'consul'],
  clear_failover: ['delete the switchover or failover request', 'consul'],
  register_service: ['register the service in Consul', 'consul'],
  report_check: ['report the health of the slots to Consul', 'consul'],
  take_turn: ['take the turn to restart', 'consul'],
  give_turn: ['release the turn to restart', 'consul'],
  claim_initialize: ['take the bootstrap lock', 'consul'],
  finish_initialize: ['publish the completed bootstrap', 'consul'],
  give_up_initialize: ['release the bootstrap lock', 'consul'],
  ask_failsafe: ['ask the other members for failsafe consent', null],

  copy_slots: ['copy slots from the primary', 'leader'],
  start_after_copy: ['start PostgreSQL after the slot copy', 'problem'],
  set_feedback: ['change hot_standby_feedback', 'postgresql'],
  hurry_feedback: ['trigger hot standby feedback', 'postgresql'],
  reconnect: ['reconnect to the upstream server', 'postgresql'],
  alter_settings: ['change settings', 'postgresql'],
  set_upstream_database: ['add dbname to primary_conninfo', 'postgresql'],
  sync_slots: ["run PostgreSQL's native slot synchronization", 'postgresql'],
  reserve_wal: ['adjust wal_keep_size for skipped WAL', 'postgresql'],
  check_window: ['check the WAL of an earlier promotion', 'postgresql'],
  pass_positions: ['advance the WAL past the positions of consumers', 'postgresql'],
  log_standby_snapshot: ['log the running transactions', 'postgresql'],
  create_logical_slot: ['create the slot', 'postgresql'],
  create_physical_slot: ['create the physical slot', 'postgresql'],
  create_template: ['create the template slot', 'postgresql'],
  copy_from_template: ['use the template to create the slot', 'postgresql'],
  set_failover: ['change the failover flag of the slot', 'postgresql'],
  move_idle_slot: ['advance the idle slot', 'postgresql'],
  advance_logical_slot: ['advance the slot', 'postgresql'],
  advance_physical_slot: ['advance the physical slot', 'postgresql'],
  probe_slot: ['read the WAL of the slot', 'postgresql'],
  check_drained: ['check for undelivered changes in the slot', 'postgresql'],
  drop_slot: ['drop the slot', 'postgresql'],
  end_reader: ['disconnect the consumer on this standby from the slot', 'postgresql'],
  save_ledger: ['save the ledger', null],
  record_term: ["record the server's leadership term", null],
  record_scope: ["record the server's scope", null],
  save_config: ['save a local copy of the cluster configuration', null],
  checkpoint: ['write a checkpoint', 'postgresql'],

  bootstrap: ['bootstrap the cluster', 'problem'],
  clone: ['copy the data of another member', 'problem'],
  restore_data: ['restore the data from a backup', 'problem'],
  bring_slots: ['copy the slots before the first start (they are copied afterwards)', null],
  end_copy: ['end the copy', null],
  archive_wal: ['archive the remaining WAL', 'problem'],
  remove_data: ['clear the data directory', null],
  start_server: ['start PostgreSQL', 'problem'],
  stop_server: ['stop PostgreSQL', 'problem'],
  promote: ['promote PostgreSQL', 'problem'],
  follow: ['configure PostgreSQL to stream from the leader', null],
  read_remote_slots: ['read the slots of the remote primary', null],
  read_line: ['ask the remote primary for its timeline', null],
  compare_wal: ["compare the local WAL with the leader's", 'leader'],
  rewind: ['rewind the data', 'problem'],
  configure_server: ['configure PostgreSQL', 'problem'],
  restart_server: ['restart PostgreSQL', null],
};

/** `action`: as failures are counted (`keyOf`), e.g. `drop_slot:orders`. */
export function attemptOf(action: string): string {
  const { kind, about } = partsOf(action);
  const [what] = attempts[kind];
  return about === '' ? what : `${what} ${about}`;
}

export function causeOf(action: string): ToldCause {
  return attempts[partsOf(action).kind][1];
}

function partsOf(action: string): { readonly kind: ActionKind; readonly about: string } {
  const [kind = '', ...about] = action.split(':');
  return { kind: kind as ActionKind, about: about.join(':') };
}
