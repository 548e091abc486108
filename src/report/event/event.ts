import type { ActionKind, Attempt } from '../../domain/action.ts';
import type { SaidSlot, SaidVerdict } from '../../domain/check.ts';
import type { Leaving, ServerLeft } from '../../domain/lead.ts';
import type { CopiedSlot } from '../../domain/local.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import type { Progress } from '../../domain/progress.ts';
import type { FormerSite } from '../../domain/remote-slots.ts';
import type { FeedbackMode, Role, ServerTrouble } from '../../domain/server.ts';
import type { Gap, Slot, Undone, Verdict } from '../../domain/slot.ts';
import type { LeadershipState } from '../../manage/plan/states.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';

/** The actions that change what the server is, or whether it runs. */
export type ManagedAction = Extract<
  ActionKind,
  | 'bootstrap'
  | 'clone'
  | 'restore_data'
  | 'remove_data'
  | 'start_server'
  | 'stop_server'
  | 'promote'
  | 'follow'
  | 'rewind'
  | 'restart_server'
>;

/** `detail`: the source or the reason, if there is more to say; `code`: the code of the reason. `role`: the server's role after a start. */
export interface ServerWork {
  readonly action: ManagedAction;
  readonly role: Role | null;
  readonly detail: string | null;
  readonly code: string | null;
}

/** Who leads, and what that means for everybody who wants to write. */
export interface LeadershipChange {
  readonly from: LeadershipState;
  readonly to: LeadershipState;
  /** Who holds the leader key; null = nobody. */
  readonly leader: string | null;
  /** Who held it last; null = nobody, as far as is known. */
  readonly former: string | null;
  /** Whether the former leader's agent is running. */
  readonly isFormerHere: boolean;
  /** Why this member's term is over; null = it is not, or never was. */
  readonly deposedBy: NonNullable<LeadMemory['deposed']>['why'] | null;
  /** How long the former leader's server has not been heard of; null = it is there, or not known. */
  readonly silentMs: number | null;
  /** How long ago an operator has asked for a switchover or failover; null = nobody has. */
  readonly askedMs: number | null;
  /** Who may lead next, while nobody does. */
  readonly candidates: readonly string[];
  /** For how long Consul may keep the key from them. */
  readonly keyDelayMs: number;
  readonly isEcho: boolean;
}

/**
 * Everything that the agent reports about itself, declared once. The log and others subscribe to one stream of these
 * events. The table of words for the log is a mapped type over this interface, so an event without words does not
 * compile. Ages and durations are in milliseconds.
 */
export interface EventKinds {
  agent_started: { version: string; file: string; ha: string; scope: string; user: string };
  /** The agent was told to end, or to make way for the next one. `isServerStopped`: PostgreSQL is stopped first. */
  agent_told_to_end: { how: Leaving; isServerStopped: boolean };
  agent_ended: { how: Leaving; server: ServerLeft };
  /** A Patroni runs under the same scope: the agent ends, and starts again with `ha: beside`. */
  patroni_found: object;

  /** `from` null = this run of the agent sees the server for the first time. `isOwn`: slotkeeper has done it. */
  role_changed: { from: Role | null; to: Role; timeline: number; isOwn: boolean };
  leader_changed: { from: string | null; to: string | null; isEcho?: boolean };
  /** With `ha: manage`, in addition to `leader_changed`. */
  leadership_changed: LeadershipChange;
  /** The agent begins to stop its primary, which must accept no more writes. */
  primary_fenced: { code: string; why: string };
  /** The agent has been unable to start, follow or lead for some time. */
  waiting: { subject: string; code: string | null; why: string; ageMs: number };
  /** What slotkeeper begins to do to the server that it manages. */
  server_work_begun: ServerWork;
  /** Now and then during a long clone, restore or rewind. */
  server_work_progress: Progress;
  /** That work is done. */
  server_managed: ServerWork & { tookMs: number };
  /** A message of the lifeline, the process that stops the server when the agent cannot. */
  lifeline_said: { text: string; wasDown?: boolean; hasFenced?: boolean };
  /** A command of the operator's that was run at a change; `trouble` null = it ended well. */
  callback_ended: { callback: string; role: string; trouble: string | null; output: string };
  /** `isEcho`, here and below: the leader's agent, or another event, reports the same cause. */
  member_joined: { member: string; isEcho: boolean };
  member_left: { member: string; isEcho: boolean };

  session_acquired: { session: string; ttlSeconds: number };
  session_lost: { session: string; why: string };
  /** Consul does not take the TTL that was asked for; the session has another one. */
  session_clamped: { wantedSeconds: number; ttlSeconds: number };
  /** `leadsForMs`: for how long this member leads on without Consul; null = it does not lead. */
  consul_unreachable: { why: string; ageMs: number; leadsForMs: number | null };
  /** `outageMs` null = it was never reached before. */
  consul_reachable: { outageMs: number | null };
  /** `isOwn`: slotkeeper has stopped it. `isUnexpected`: it ended, although only slotkeeper should stop it. */
  server_unreachable: {
    trouble: ServerTrouble | null;
    why: string;
    ageMs: number;
    isOwn: boolean;
    isUnexpected: boolean;
  };
  /** `why`: the message in the server's log that explains an exit which nobody requested. */
  server_exited: { why: string };
  /** `isFirst`: this run of the agent has not seen it before. */
  server_reachable: { outageMs: number | null; version: string; role: Role; isFirst: boolean; isOwn: boolean };

  /**
   * `from` or `to` null = there is no verdict on the slot (not there, not followed, or not known). `ageMs`: for how
   * long it has not been ready. `isFirst`: this run of the agent has seen it on this standby before, but never ready. A
   * verdict that does not change is reported again as it gets older.
   */
  slot_verdict_changed: {
    slot: string;
    type: Slot['type'];
    from: Verdict['kind'] | null;
    to: SaidVerdict | null;
    position: Lsn | null;
    ageMs: number;
    isFirst: boolean;
  };
  /** Changes that a consumer can no longer get (S3). */
  /** `isKnown`: the same loss was told before, and this says where it ends. */
  slot_lost: { gap: Gap; isEcho: boolean; isKnown?: true };
  /** A consumer has changes of the former primary that the new one never had. */
  slot_undone: { undone: Undone; isEcho: boolean };
  /** This cluster has taken the place of another one. */
  site_taken_over: { site: FormerSite; isEcho: boolean };
  /** This standby is restarted, to get these slots. */
  slots_copy_begun: { slots: readonly string[] };
  slots_copied: {
    slots: readonly CopiedSlot[];
    skipped: readonly { readonly name: string; readonly why: string }[];
    downMs: number;
  };
  slot_created: { slot: string; type: 'logical' | 'physical' };
  /** `isEcho`: on a standby, because it follows from what happened to the slot on the primary. */
  slot_dropped: { slot: string; type: 'logical' | 'physical'; why: string; isEcho: boolean };
  /** A template slot on this standby (`templateName`): slots of its database are made from it without a restart. */
  template_created: { slot: string; database: string; tookMs: number };
  template_dropped: { slot: string; why: string };
  /** A followed slot is on this standby now, at `position`, after the copy and its advance. */
  slot_made_from_template: { slot: string; template: string; database: string; position: Lsn; tookMs: number };
  /** The slot is marked for PostgreSQL's own synchronisation, or is not any more. */
  failover_mark_set: { slot: string; failover: boolean };
  /** An idle slot was moved past WAL that holds nothing for its consumer. */
  idle_slot_moved: { slot: string; position: Lsn };
  /** PostgreSQL canceled an advance at its timeout. */
  slot_advance_slow: { slot: string; target: Lsn; tookMs: number };
  /** By ALTER SYSTEM and reload. A value of null = RESET; the database that was put into primary_conninfo is all of it that is shown. */
  settings_changed: { settings: readonly { readonly name: string; readonly value: string | null }[]; why: string };
  /** This server was promoted; `unready` are the logical slots that were not ready at that moment. */
  promoted: { timeline: number; slots: number; unready: readonly SaidSlot[] };
  feedback_set: { mode: FeedbackMode };
  /**
   * The physical slots that consumers wait for; null = no gate is kept. `leftOut`: those that were asked for and are not
   * waited for, with the reason.
   */
  gate_changed: {
    from: readonly string[] | null;
    to: readonly string[] | null;
    leftOut: ReadonlyMap<string, string>;
  };

  action_done: { action: ActionKind; slot: string | null; tookMs: number };
  /** A transaction was refused because something changed meanwhile. */
  action_refused: { action: ActionKind; slot: string | null; why: string };
  action_failed: {
    action: Attempt;
    message: string;
    sqlstate: string | null;
    count: number;
    ageMs: number;
    isEcho: boolean;
  };
  action_recovered: { action: Attempt; count: number; ageMs: number; isEcho: boolean };
  held: { subject: string; code: string | null; why: string };
  /** The request in the key `failover` was taken out without being done. */
  handover_given_up: { why: string };
  /** The write barrier, the WAL reserve or the record of the skip failed. */
  wal_skip_degraded: { why: string };
  released: { subject: string };
  /** The agent lacks the right or the means for a check. */
  not_checked: { subject: string; why: string };

  /** Reported again when it has lasted for some time. A problem that ends before that was part of a restart or a similar change. */
  problem_appeared: { problem: Problem; ageMs: number; isEcho: boolean };
  problem_cleared: { problem: Problem; ageMs: number; isEcho: boolean };
  /** `adjusted`: what was put right while reading; null = nothing. `isFirst`: there was none before, as far as this run knows. */
  config_accepted: { index: number; adjusted: string | null; isFirst: boolean; isEcho: boolean };
  /** The last good configuration stays in force. */
  config_refused: { index: number; why: string };
  /** Each change in words, without secrets. */
  config_changed: { changes: readonly string[]; isEcho: boolean };
  config_removed: { isEcho: boolean };
  synchronous_mode_off: { isEcho: boolean };
  config_written: { method: string; client: string | null };
  /** The agent's file was read again; what is wrong with it is told as a problem. */
  file_read_again: { isTaken: boolean };
  /** An operator's command came over REST. */
  command_answered: { method: string; path: string; client: string | null; status: number };

  rest_listening: { url: string };
  /** Everybody who reaches the port may change something. `isInherited`: from Patroni's file, so the agent adds no exposure. */
  rest_open: { url: string; isInherited?: true };
  /** The thread that talks to clients has ended; another one is started. */
  rest_interrupted: { why: string };
  rest_access_refused: { method: string; path: string; client: string | null };
  /** The number of refusals in the last minute that were not reported one by one. */
  rest_refusals_unsaid: { count: number };
  /** A request made the agent fail: a bug in slotkeeper. */
  rest_request_failed: { method: string; path: string; message: string };
}

export type EventKind = keyof EventKinds;
export type EventOf<K extends EventKind> = { readonly kind: K } & Readonly<EventKinds[K]>;
export type AgentEvent = { [K in EventKind]: EventOf<K> }[EventKind];
