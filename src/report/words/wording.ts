import { traitsOf } from '../../domain/action-table.ts';
import { type Attempt, attemptKey } from '../../domain/action.ts';
import { textOf, withFixAsText } from '../../domain/hints/hint.ts';
import type { Leaving, ServerLeft } from '../../domain/lead.ts';
import { isProved } from '../../domain/loss.ts';
import type { ServerTrouble } from '../../domain/server.ts';
import type { AgentEvent, EventKind, EventOf } from '../event/event.ts';
import { settledMs } from '../event/loudness.ts';
import { beginningWords, endingWords, leadershipWords } from './leading.ts';
import { progressText } from './operations.ts';
import { plainObject } from './plain.ts';
import { duration } from './said.ts';
import {
  copiedWords,
  copyBeginsWords,
  formerSiteText,
  gateWords,
  lossText,
  promotedWords,
  undoneText,
  verdictWords,
} from './slots.ts';
import { aging, debug, error, info, unless, warn, type Words } from './words.ts';

type WordsOf<K extends EventKind> = (event: EventOf<K>, member: string) => Words;

/** Subjects of holds that keep an operator waiting. */
const askedFor: ReadonlySet<string> = new Set(['switchover', 'restart', 'reinitialize']);

const table: { readonly [K in EventKind]: WordsOf<K> } = {
  agent_started: ({ version, file, ha, scope, user }, member) =>
    info(
      `Starting slotkeeper ${version} with ${file}: member ${member} of the cluster ${scope}, ha: ${ha}, user ${user}`,
    ),
  agent_told_to_end: ({ how, isServerStopped }) =>
    info(
      how === 'for_successor'
        ? 'Shutting down for the next agent, as requested; PostgreSQL keeps running'
        : `Shutting down as requested; PostgreSQL ${isServerStopped ? 'is stopped first' : 'keeps running'}`,
    ),
  agent_ended: ({ how, server }) => endWords(how, server),
  patroni_found: () => info('Patroni detected; restarting beside it to manage slots only'),

  role_changed: ({ from, to, timeline, isOwn }, member) => {
    const text = `${member} is a ${to}${from === null ? '' : ' now'}, on timeline ${timeline}`;
    return unless(isOwn || from === null, info(text));
  },
  // `role_changed` says that this member is the primary, and the slots say what waits for a leader.
  leader_changed: ({ from, to, isEcho = false }, member) =>
    to === null
      ? debug(`The leader key is free; its last holder was ${from ?? 'unknown'}`)
      : unless(isEcho || to === member, info(`${to} is the leader`)),
  leadership_changed: leadershipWords,
  primary_fenced: ({ why }, member) =>
    error(`Fencing the primary on ${member}: ${why}. Clients cannot write until a primary is available`),
  waiting: ({ subject, why, ageMs }) => info(`Waiting for ${duration(ageMs)} (${subject}): ${why}`),
  server_work_begun: beginningWords,
  server_work_progress: (progress, member) => info(progressText({ ...progress, member })),
  server_managed: endingWords,
  lifeline_said: ({ text, wasDown = false, hasFenced = false }) => {
    if (hasFenced) return error(`The lifeline has fenced the primary: ${text}`);
    // The agent has stopped the server already, so nobody has to act.
    return unless(wasDown, warn(`Lifeline (stops PostgreSQL when its agent cannot): ${text}`));
  },
  callback_ended: ({ callback, role, trouble, output }) =>
    trouble === null
      ? info(`Callback ${callback} succeeded for role ${role}`)
      : warn(`Callback ${callback} failed for role ${role}: ${trouble}${output === '' ? '' : `; output: ${output}`}`),
  member_joined: ({ member: other, isEcho }, member) =>
    unless(isEcho || other === member, info(`${other} has joined the cluster`)),
  member_left: ({ member: other, isEcho }, member) =>
    unless(isEcho || other === member, info(`${other} has left the cluster or is unreachable`)),

  session_acquired: ({ ttlSeconds }) => debug(`Created a Consul session with a TTL of ${ttlSeconds} s`),
  session_lost: ({ why }) => debug(`Lost the Consul session: ${why}`),
  // A problem reports this.
  session_clamped: ({ wantedSeconds, ttlSeconds }) =>
    debug(
      `Consul rejects the session TTL of ${wantedSeconds} s derived from ttl; with ${ttlSeconds} s, a dead member is detected ${ttlSeconds > wantedSeconds ? 'later' : 'sooner'}`,
    ),
  consul_unreachable: ({ why, ageMs, leadsForMs }, member) => {
    const leads =
      leadsForMs === null ? '' : `; ${member} remains the leader for at least ${duration(leadsForMs)} without it`;
    return aging(ageMs, `Consul does not answer${since(ageMs)}: ${why}${leads}`);
  },
  consul_reachable: ({ outageMs }) =>
    outageMs === null ? debug('Consul answers') : info(`Consul answers again, after ${duration(outageMs)}`),
  server_unreachable: ({ trouble, why, ageMs, isOwn, isUnexpected }) => {
    if (isUnexpected) return warn('PostgreSQL stopped unexpectedly; see its log for the cause');
    const text = `PostgreSQL does not answer${since(ageMs)}: ${troubles[trouble ?? 'other'] ?? why}`;
    return unless(isOwn, aging(ageMs, text));
  },
  server_exited: ({ why }) => warn(`PostgreSQL has exited with: ${why}`),
  server_reachable: ({ outageMs, version, role, isFirst, isOwn }) => {
    const text = `PostgreSQL answers again${outageMs === null ? '' : `, after ${duration(outageMs)}`}`;
    return unless(isOwn, info(isFirst ? `PostgreSQL ${version} is running as a ${role}` : text));
  },

  slot_verdict_changed: verdictWords,
  slot_lost: ({ gap, isEcho, isKnown }) =>
    unless(isEcho, isKnown === true ? info(lossText(gap)) : (isProved(gap) ? error : warn)(lossText(gap))),
  site_taken_over: ({ site, isEcho }) => unless(isEcho, warn(formerSiteText(site))),
  slot_undone: ({ undone, isEcho }) => unless(isEcho, warn(undoneText(undone))),
  slots_copy_begun: copyBeginsWords,
  slots_copied: copiedWords,
  slot_created: ({ slot, type }, member) =>
    unless(type === 'physical', info(`Created the ${type} slot ${slot} on ${member}`)),
  slot_dropped: ({ slot, type, why, isEcho }, member) =>
    unless(isEcho || type === 'physical', info(`Dropped the ${type} slot ${slot} on ${member}: ${why}`)),
  template_created: ({ slot, database, tookMs }, member) =>
    debug(
      `Created the template slot ${slot} in ${duration(tookMs)}: ${member} gets slots of ${database} without a restart`,
    ),
  template_dropped: ({ slot, why }) => debug(`Dropped the template slot ${slot}: ${why}`),
  slot_made_from_template: ({ slot, template, tookMs }, member) =>
    debug(`Created the slot ${slot} on ${member} from ${template} in ${duration(tookMs)}, without a restart`),
  failover_mark_set: ({ slot, failover }) =>
    info(
      failover
        ? `Marked the slot ${slot} for PostgreSQL's synchronization to the standbys`
        : `Unmarked the slot ${slot}; PostgreSQL no longer synchronizes it`,
    ),
  idle_slot_moved: ({ slot }) => debug(`Advanced the idle slot ${slot} past WAL that has no changes for its consumer`),
  slot_advance_slow: ({ slot, tookMs }) =>
    warn(`Advancing the slot ${slot} timed out after ${duration(tookMs)}; continuing in steps with a longer timeout`),
  settings_changed: ({ settings, why }) => {
    const changes = settings.map(({ name, value }) => (value === null ? `${name} is reset` : `${name} = '${value}'`));
    // `gate_changed` says what consumers wait for.
    return unless(why === 'gate', info(`Changed settings by a reload: ${changes.join(', ')} (${why})`));
  },
  promoted: promotedWords,
  feedback_set: ({ mode }, member) =>
    info(
      {
        on: `Enabled hot_standby_feedback, so that the primary keeps the catalog rows that the slots on ${member} need`,
        off: `Disabled hot_standby_feedback briefly, so that it can also protect an older slot on ${member}`,
        reset: `Reset hot_standby_feedback to the value in the configuration files of ${member}`,
      }[mode],
    ),
  gate_changed: gateWords,

  action_done: ({ action, slot, tookMs }) =>
    debug(`Done: ${action}${slot === null ? '' : ` ${slot}`}, in ${duration(tookMs)}`),
  action_refused: ({ action, slot, why }) =>
    debug(`Consul refused ${action}${slot === null ? '' : ` ${slot}`} because of a concurrent change: ${why}`),
  action_failed: ({ action, message, count, ageMs, isEcho }, member) => {
    const often = count === 1 ? '' : `, ${count} times in ${duration(ageMs)}`;
    // Most actions that fail once succeed the next time.
    return unless(
      isEcho || ageMs < settledMs,
      aging(ageMs, `${member} could not ${attemptText(action)}${often}: ${message}`),
    );
  },
  action_recovered: ({ action, count, ageMs, isEcho }, member) =>
    unless(isEcho, info(`${member} was able to ${attemptText(action)} after ${duration(ageMs)} and ${count} attempts`)),
  held: ({ subject, why }) =>
    askedFor.has(subject) ? info(`The requested ${subject} is waiting: ${why}`) : debug(`Postponed ${subject}: ${why}`),
  wal_skip_degraded: ({ why }) =>
    warn(`A safeguard of the WAL skip failed: ${why}. Check slotkeeper slots --history for gaps`),
  handover_given_up: ({ why }, member) =>
    warn(`The requested switchover was canceled, and ${member} remains the leader: ${why}`),
  not_checked: ({ subject, why }, member) => info(`${member} does not check the ${subject}: ${why}`),
  released: ({ subject }) => debug(`No longer postponed: ${subject}`),

  problem_appeared: ({ problem: { code, severity, what, fix }, ageMs, isEcho }) => {
    const more = `slotkeeper explain ${code}`;
    const text = `Problem: ${what}. Hint: ${fix === null ? `run ${more}` : `${textOf(fix)} (${more})`}`;
    const isOver = ageMs < settledMs;
    return unless(isEcho || isOver, severity === 'error' ? error(text) : warn(text));
  },
  problem_cleared: ({ problem: { what }, ageMs, isEcho }, member) =>
    unless(isEcho, info(`Resolved on ${member} after ${duration(ageMs)}: ${what}`)),
  config_accepted: ({ adjusted, isFirst, isEcho }) =>
    unless(
      isEcho || isFirst,
      info(`The changed cluster configuration is in effect${adjusted === null ? '' : `, except: ${adjusted}`}`),
    ),
  // A problem reports this.
  config_refused: ({ why }) =>
    debug(`The cluster configuration is invalid; the last valid one stays in effect: ${why}`),
  config_changed: ({ changes, isEcho }) => unless(isEcho, info(`Configuration changes: ${changes.join('; ')}`)),
  config_removed: ({ isEcho }) =>
    unless(isEcho, warn('The cluster configuration was removed from Consul; the last valid one stays in effect')),
  synchronous_mode_off: ({ isEcho }) =>
    unless(isEcho, warn('A configuration change turned synchronous_mode off; a failover may lose commits')),
  config_written: ({ method, client }) =>
    info(`The cluster configuration was written over REST with ${method}${by(client)}`),
  file_read_again: ({ isTaken }) =>
    info(isTaken ? "Reloaded the agent's file" : "The agent's file is invalid; the previous settings stay in effect"),
  command_answered: ({ method, path, client, status }) =>
    info(`REST request ${method} ${path}${by(client)} returned ${status}`),

  rest_listening: ({ url }) => debug(`The REST interface is listening on ${url}`),
  rest_open: ({ url, isInherited }) => {
    const exposure = `Anyone who can reach ${url} can run commands on the database hosts by changing the cluster configuration`;
    const hint = 'Hint: set restapi.authentication';
    return isInherited === true
      ? info(`${exposure}. The restapi section of Patroni's file leaves Patroni's API equally open. ${hint}`)
      : warn(`${exposure}. ${hint}`);
  },
  rest_interrupted: ({ why }) =>
    error(`The REST interface failed and is restarting; pending requests got no response: ${why}`),
  rest_access_refused: ({ method, path, client }) =>
    warn(
      `Refused REST request ${method} ${path}${by(client)}: the address is not allowed, or the certificate, user name or password is missing or wrong`,
    ),
  rest_refusals_unsaid: ({ count }) => warn(`Refused ${count} more REST requests in the last minute`),
  rest_request_failed: ({ method, path, message }) =>
    error(`REST request ${method} ${path} failed: ${message}. This is a bug in slotkeeper; please report it`),
};

const troubles: Readonly<Record<ServerTrouble, string | null>> = {
  not_running: 'it is not running',
  starting: 'it is starting',
  stopping: 'it is shutting down',
  refused: null,
  timeout: null,
  other: null,
};

function attemptText({ kind, about }: Attempt): string {
  const { what } = traitsOf(kind);
  return about.length === 0 ? what : `${what} ${about.join('+')}`;
}

function since(ageMs: number): string {
  return ageMs < settledMs ? '' : `, for ${duration(ageMs)} now`;
}

function by(client: string | null): string {
  return client === null ? '' : ` from ${client}`;
}

function endWords(how: Leaving, server: ServerLeft): Words {
  switch (server) {
    case 'running':
      return info(
        `slotkeeper has stopped${how === 'for_successor' ? ' for the next agent' : ''}; PostgreSQL keeps running`,
      );
    case 'stopped':
      return info('slotkeeper has stopped; PostgreSQL is shut down');
    case 'guarded':
      return error(
        'slotkeeper has stopped, but could not stop PostgreSQL; the lifeline keeps trying once the lease has expired',
      );
  }
}

/** The log level of an event, and the sentence that describes it. `member`: the member whose agent logs it. */
export function wordsOf<K extends EventKind>(event: EventOf<K>, member: string): Words {
  const words: WordsOf<K> = table[event.kind];
  const { level, text } = words(event, member);
  return { level, text: text.replaceAll(/\s*\n\s*/g, ' ') };
}

/** An event as the fields of a log line: positions as PostgreSQL prints them, whole numbers, and no unknown values. */
export function fieldsOf(event: AgentEvent): Readonly<Record<string, unknown>> {
  const { kind, ...fields } = { ...event, ...asText(event) };
  const rounded = Object.entries(fields).map(([name, value]: readonly [string, unknown]) => {
    return [name, typeof value === 'number' ? Math.round(value) : value] as const;
  });
  return { event: kind, ...plainObject(Object.fromEntries(rounded)) };
}

/** The fields that the log has as text. */
function asText(event: AgentEvent): object {
  if (event.kind === 'action_failed' || event.kind === 'action_recovered') return { action: attemptKey(event.action) };
  return 'problem' in event ? { problem: withFixAsText(event.problem) } : {};
}
