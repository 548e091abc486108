// Every kind of event, with its log level and its sentence. A missing kind does not compile.

import type { SaidSlot } from '../../src/domain/check.ts';
import type { EventKind, EventKinds, LeadershipChange } from '../../src/report/event/event.ts';

type Example<K extends EventKind> = readonly [data: EventKinds[K], level: string, sentence: string];

const problem = {
  code: 'wal_level',
  severity: 'error',
  what: 'wal_level is replica',
  fix: 'set it to logical',
} as const;
export const unready: SaidSlot = {
  ...{ slot: 'b', type: 'logical', position: 0x10n },
  verdict: { kind: 'not_ready', reason: 'no snapshot' },
};
const work = { role: null, detail: null, code: null } as const;
/** `node2` has taken over from `node1`, which is gone. */
export const failover: LeadershipChange = {
  ...{ from: 'vacant', to: 'leading', leader: 'node2', former: 'node1', isFormerHere: false, deposedBy: null },
  ...{ silentMs: 18_400, askedMs: null, candidates: ['node2', 'node3'], keyDelayMs: 10_000, isEcho: false },
};

/** What the agent of `node2` says. Each kind of event has to be here. */
export const examples: { readonly [K in EventKind]: Example<K> } = {
  agent_started: [
    { version: '0.1.0', file: '/etc/slotkeeper/slotkeeper.yml', ha: 'manage', scope: 'shop', user: 'postgres' },
    'info',
    'Starting slotkeeper 0.1.0 with /etc/slotkeeper/slotkeeper.yml: member node2 of the cluster shop, ha: manage, user postgres',
  ],
  agent_told_to_end: [
    { how: 'in_order', isServerStopped: true },
    'info',
    'Shutting down as requested; PostgreSQL is stopped first',
  ],
  agent_ended: [{ how: 'in_order', server: 'stopped' }, 'info', 'slotkeeper has stopped; PostgreSQL is shut down'],
  patroni_found: [{}, 'info', 'Patroni detected; restarting beside it to manage slots only'],
  role_changed: [
    { from: 'standby', to: 'primary', timeline: 2, isOwn: false },
    'info',
    'node2 is a primary now, on timeline 2',
  ],
  leader_changed: [{ from: 'node1', to: 'node3' }, 'info', 'node3 is the leader'],
  leadership_changed: [
    failover,
    'warn',
    'node2 is the leader: node1 is gone, last seen 18 s ago, and node2 takes its place',
  ],
  server_work_begun: [{ ...work, action: 'clone', detail: 'node1' }, 'info', 'Copying the data of node1 to node2'],
  server_managed: [
    { ...work, action: 'start_server', role: 'standby', detail: 'node1', tookMs: 453.3 },
    'info',
    'Started PostgreSQL as a standby of node1 in 0.5 s',
  ],
  primary_fenced: [
    { code: 'lease_over', why: 'its lease has expired' },
    'error',
    'Fencing the primary on node2: its lease has expired. Clients cannot write until a primary is available',
  ],
  waiting: [
    { subject: 'server', code: 'no_leader', why: 'there is no leader', ageMs: 5_200 },
    'info',
    'Waiting for 5.2 s (server): there is no leader',
  ],
  lifeline_said: [
    { text: 'the server cannot be stopped' },
    'warn',
    'Lifeline (stops PostgreSQL when its agent cannot): the server cannot be stopped',
  ],
  server_work_progress: [
    { operation: 'restore', source: null, doneBytes: 2 ** 30, totalBytes: null, bytesPerSecond: 2 ** 20 },
    'info',
    'Restoring node2: 1 GB, 1 MB/s',
  ],
  callback_ended: [
    { callback: 'on_stop', role: 'replica', trouble: 'exit code 1', output: 'no route' },
    'warn',
    'Callback on_stop failed for role replica: exit code 1; output: no route',
  ],
  member_joined: [{ member: 'node3', isEcho: false }, 'info', 'node3 has joined the cluster'],
  member_left: [{ member: 'node3', isEcho: false }, 'info', 'node3 has left the cluster or is unreachable'],

  session_acquired: [{ session: 's', ttlSeconds: 15 }, 'debug', 'Created a Consul session with a TTL of 15 s'],
  session_lost: [{ session: 's', why: 'it expired' }, 'debug', 'Lost the Consul session: it expired'],
  session_clamped: [
    { wantedSeconds: 5, ttlSeconds: 10 },
    'debug',
    'Consul rejects the session TTL of 5 s derived from ttl; with 10 s, a dead member is detected later',
  ],
  consul_unreachable: [
    { why: 'connection refused', ageMs: 0, leadsForMs: 6_540 },
    'info',
    'Consul does not answer: connection refused; node2 remains the leader for at least 6.5 s without it',
  ],
  consul_reachable: [{ outageMs: 65_000 }, 'info', 'Consul answers again, after 65 s'],
  server_unreachable: [
    { trouble: 'starting', why: 'w', ageMs: 61_000, isOwn: false, isUnexpected: false },
    'error',
    'PostgreSQL does not answer, for 61 s now: it is starting',
  ],
  server_exited: [{ why: 'PANIC: disk full' }, 'warn', 'PostgreSQL has exited with: PANIC: disk full'],
  server_reachable: [
    { outageMs: null, version: '15.18', role: 'standby', isFirst: true, isOwn: false },
    'info',
    'PostgreSQL 15.18 is running as a standby',
  ],

  slot_verdict_changed: [
    {
      ...{ slot: 'gamma', type: 'logical', from: 'not_ready', position: null, ageMs: 5_100, isFirst: true },
      to: { kind: 'not_ready', code: 'not_created', reason: 'not created yet' },
    },
    'info',
    'Slot gamma is not ready on node2, for 5.1 s now: it is not created yet',
  ],
  slot_lost: [
    { gap: { slot: 'orders', from: 0x16b3748n, to: null, why: 'it was dropped' }, isEcho: false },
    'error',
    'The consumer of the slot orders has lost changes from 0/16B3748 on: it was dropped. Hint: if the slot is lost, first run `slotkeeper recreate-slot orders`; then take a new snapshot of its tables, or backfill that range',
  ],
  site_taken_over: [
    { site: { reached: 0x4000n, end: 0x5000n, heardAt: '2026-01-02T03:04:05.000Z' }, isEcho: false },
    'warn',
    'The other site was last seen at 2026-01-02T03:04:05.000Z, when its WAL ended at 0/5000. This cluster has its WAL up to 0/4000; anything written there after that is lost, even if consumers have read it',
  ],
  slot_undone: [
    { undone: { slot: 'orders', from: 0x10n, to: 0x20n }, isEcho: false },
    'warn',
    "The consumer of the slot orders holds changes that the new primary lacks, from 0/10 to 0/20: the former primary had not replicated them. Hint: compare the consumer's data with the cluster; to prevent this, make consumers wait for standbys with failover_slots.standby_slot_names",
  ],
  slots_copy_begun: [
    { slots: ['orders', 'gamma'] },
    'info',
    'Copying the slots orders and gamma from the primary to node2; if the files can be fetched, PostgreSQL is restarted, which interrupts connections for a few seconds',
  ],
  slots_copied: [
    {
      ...{ slots: [{ name: 'orders', restartLsn: 1n, snapshot: 'copied' }], downMs: 828 },
      skipped: [{ name: 'gamma', why: 'its file changed' }],
    },
    'info',
    'Copied the slot orders from the primary; PostgreSQL was down for 0.8 s; gamma could not be copied: its file changed',
  ],
  slot_created: [{ slot: 'orders', type: 'logical' }, 'info', 'Created the logical slot orders on node2'],
  slot_dropped: [
    { slot: 'orders', type: 'logical', why: 'it is no longer protected', isEcho: false },
    'info',
    'Dropped the logical slot orders on node2: it is no longer protected',
  ],
  template_created: [
    { slot: 'slotkeeper_template_shop', database: 'shop', tookMs: 1_303 },
    'debug',
    'Created the template slot slotkeeper_template_shop in 1.3 s: node2 gets slots of shop without a restart',
  ],
  template_dropped: [
    { slot: 'slotkeeper_template_shop', why: 'no slot needs it' },
    'debug',
    'Dropped the template slot slotkeeper_template_shop: no slot needs it',
  ],
  slot_made_from_template: [
    { slot: 'orders', template: 'slotkeeper_template_shop', database: 'shop', position: 1n, tookMs: 12.4 },
    'debug',
    'Created the slot orders on node2 from slotkeeper_template_shop in 12 ms, without a restart',
  ],
  failover_mark_set: [
    { slot: 'orders', failover: true },
    'info',
    "Marked the slot orders for PostgreSQL's synchronization to the standbys",
  ],
  slot_advance_slow: [
    { slot: 'orders', target: 1n, tookMs: 10_000 },
    'warn',
    'Advancing the slot orders timed out after 10 s; continuing in steps with a longer timeout',
  ],
  idle_slot_moved: [
    { slot: 'orders', position: 1n },
    'debug',
    'Advanced the idle slot orders past WAL that has no changes for its consumer',
  ],
  settings_changed: [
    { settings: [{ name: 'sync_replication_slots', value: 'on' }], why: 'slots are synchronised by PostgreSQL' },
    'info',
    "Changed settings by a reload: sync_replication_slots = 'on' (slots are synchronised by PostgreSQL)",
  ],
  promoted: [
    { timeline: 2, slots: 3, unready: [unready] },
    'warn',
    '1 of 3 logical slots was not ready when node2 was promoted, and consumers may miss changes: b (no snapshot)',
  ],
  feedback_set: [
    { mode: 'on' },
    'info',
    'Enabled hot_standby_feedback, so that the primary keeps the catalog rows that the slots on node2 need',
  ],
  gate_changed: [
    { from: ['node1', 'node3'], to: ['node1'], leftOut: new Map([['node3', 'no standby streams through it']]) },
    'warn',
    'Consumers receive changes once node1 has them; node3 is left out: no standby streams through it',
  ],

  action_done: [{ action: 'publish_status', slot: null, tookMs: 2 }, 'debug', 'Done: publish_status, in 2 ms'],
  action_refused: [
    { action: 'publish_status', slot: null, why: 'index' },
    'debug',
    'Consul refused publish_status because of a concurrent change: index',
  ],
  action_failed: [
    {
      action: { kind: 'drop_slot', about: ['orders'] },
      message: 'no privilege',
      sqlstate: '42501',
      count: 11,
      ageMs: 10_000,
      isEcho: false,
    },
    'warn',
    'node2 could not drop the slot orders, 11 times in 10 s: no privilege',
  ],
  action_recovered: [
    { action: { kind: 'drop_slot', about: ['orders'] }, count: 11, ageMs: 12_000, isEcho: false },
    'info',
    'node2 was able to drop the slot orders after 12 s and 11 attempts',
  ],
  held: [
    { subject: 'switchover', code: null, why: 'node3 is behind' },
    'info',
    'The requested switchover is waiting: node3 is behind',
  ],
  wal_skip_degraded: [
    { why: 'could not block writes' },
    'warn',
    'A safeguard of the WAL skip failed: could not block writes. Check slotkeeper slots --history for gaps',
  ],
  not_checked: [
    { subject: 'promotion', why: 'the data directory is not visible to this process' },
    'info',
    'node2 does not check the promotion: the data directory is not visible to this process',
  ],
  handover_given_up: [
    { why: 'node3 is behind' },
    'warn',
    'The requested switchover was canceled, and node2 remains the leader: node3 is behind',
  ],
  released: [{ subject: 'slot orders' }, 'debug', 'No longer postponed: slot orders'],

  problem_appeared: [
    { problem, ageMs: 5_000, isEcho: false },
    'error',
    'Problem: wal_level is replica. Hint: set it to logical (slotkeeper explain wal_level)',
  ],
  problem_cleared: [
    { problem, ageMs: 300_000, isEcho: false },
    'info',
    'Resolved on node2 after 5 min: wal_level is replica',
  ],
  config_accepted: [
    { index: 3, adjusted: 'ttl is 1; used instead: 20', isFirst: false, isEcho: false },
    'info',
    'The changed cluster configuration is in effect, except: ttl is 1; used instead: 20',
  ],
  synchronous_mode_off: [
    { isEcho: false },
    'warn',
    'A configuration change turned synchronous_mode off; a failover may lose commits',
  ],
  config_refused: [
    { index: 3, why: 'it is no JSON' },
    'debug',
    'The cluster configuration is invalid; the last valid one stays in effect: it is no JSON',
  ],
  config_changed: [
    { changes: ['ttl set to 40', 'pause removed'], isEcho: false },
    'info',
    'Configuration changes: ttl set to 40; pause removed',
  ],
  config_removed: [
    { isEcho: false },
    'warn',
    'The cluster configuration was removed from Consul; the last valid one stays in effect',
  ],
  config_written: [
    { method: 'PATCH', client: '10.0.0.9' },
    'info',
    'The cluster configuration was written over REST with PATCH from 10.0.0.9',
  ],
  file_read_again: [{ isTaken: true }, 'info', "Reloaded the agent's file"],
  command_answered: [
    { method: 'POST', path: '/restart', client: '10.0.0.9', status: 200 },
    'info',
    'REST request POST /restart from 10.0.0.9 returned 200',
  ],

  rest_listening: [{ url: 'http://10.0.0.2:8008' }, 'debug', 'The REST interface is listening on http://10.0.0.2:8008'],
  rest_open: [
    { url: 'http://10.0.0.2:8008' },
    'warn',
    'Anyone who can reach http://10.0.0.2:8008 can run commands on the database hosts by changing the cluster configuration. Hint: set restapi.authentication',
  ],
  rest_interrupted: [
    { why: 'exit code 1' },
    'error',
    'The REST interface failed and is restarting; pending requests got no response: exit code 1',
  ],
  rest_access_refused: [
    { method: 'POST', path: '/restart', client: '10.0.0.9' },
    'warn',
    'Refused REST request POST /restart from 10.0.0.9: the address is not allowed, or the certificate, user name or password is missing or wrong',
  ],
  rest_refusals_unsaid: [{ count: 12 }, 'warn', 'Refused 12 more REST requests in the last minute'],
  rest_request_failed: [
    { method: 'GET', path: '/', message: 'x is undefined' },
    'error',
    'REST request GET / failed: x is undefined. This is a bug in slotkeeper; please report it',
  ],
};
