import type { Leaving, ServerLeft } from '../domain/lead.ts';
import type { ServerTrouble } from '../domain/server.ts';
import type { AgentEvent, EventKind, EventOf } from './event.ts';
import { settledMs } from './loudness.ts';
import { plainObject } from './plain.ts';
import { progressText } from './progress.ts';
import { attemptOf } from './words/attempts.ts';
import { beginningWords, endingWords, leadershipWords } from './words/leading.ts';
import { duration } from './words/said.ts';
import {
  copiedWords,
  copyBeginsWords,
  gateWords,
  lossText,
  promotedWords,
  formerSiteText,
  undoneText,
  verdictWords,
} from './words/slots.ts';
import { aging, debug, error, info, unless, warn, type Words } from './words/words.ts';

type WordsOf<K extends EventKind> = (event: EventOf<K>, member: string) => Words;

/** Subjects of holds that keep an operator waiting. */
const askedFor: ReadonlySet<string> = new Set(['switchover', 'restart', 'reinitialize']);

const table: { readonly [K in EventKind]: WordsOf<K> } = {
  agent_started: ({ version, file, ha, scope, user }, member) =>
    info(
      `slotkeeper ${version} starts with ${file}: member ${member} of the cluster ${scope}, ha: ${ha}, user ${user}`,
    ),
  agent_told_to_end: ({ how, isServerStopped }) =>
    info(
      how === 'for_successor'
        ? 'Making way for the next agent, as asked: PostgreSQL runs on'
        : `Ending, as asked: PostgreSQL ${isServerStopped ? 'is stopped first' : 'runs on'}`,
    ),
  agent_ended: ({ how, server }) => endWords(how, server),
  patroni_found: () =>
    info('Patroni leads this cluster: slotkeeper begins anew beside it, and looks after the slots only'),

  role_changed: ({ from, to, timeline, isOwn }, member) => {
    const text = `${member} is a ${to}${from === null ? '' : ' now'}, on timeline ${timeline}`;
    return unless(isOwn || from === null, info(text));
  },
  // `role_changed` says that this member is the primary, and the slots say what waits for a leader.
  leader_changed: ({ from, to, isEcho = false }, member) =>
    to === null
      ? debug(`Nobody holds the leader key, which ${from ?? 'nobody'} had`)
      : unless(isEcho || to === member, info(`${to} leads`)),
  leadership_changed: leadershipWords,
  server_work_begun: beginningWords,
  server_work_progress: (progress, member) => info(progressText({ ...progress, member })),
  server_managed: endingWords,
  lifeline_said: ({ text, wasDown = false }) => {
    // The agent has stopped the server already, so nobody has to act.
    return unless(wasDown, warn(`The lifeline, which stops PostgreSQL when its agent cannot, says: ${text}`));
  },
  callback_ended: ({ callback, role, trouble, output }) =>
    trouble === null
      ? info(`The callback ${callback} has run, for the role ${role}`)
      : warn(
          `The callback ${callback} has failed, for the role ${role}: ${trouble}${output === '' ? '' : `; it says: ${output}`}`,
        ),
  member_joined: ({ member: other, isEcho }, member) =>
    unless(isEcho || other === member, info(`${other} has joined the cluster`)),
  member_left: ({ member: other, isEcho }, member) =>
    unless(isEcho || other === member, info(`${other} has left the cluster, or is gone`)),

  session_acquired: ({ ttlSeconds }) => debug(`Got a Consul session of ${ttlSeconds} s`),
  session_lost: ({ why }) => debug(`The Consul session is gone: ${why}`),
  // A problem reports this.
  session_clamped: ({ wantedSeconds, ttlSeconds }) =>
    debug(
      `Consul takes no session of ${wantedSeconds} s, as ttl asks for: with ${ttlSeconds} s a dead member is noticed ${ttlSeconds > wantedSeconds ? 'later' : 'sooner'}`,
    ),
  consul_unreachable: ({ why, ageMs, leadsForMs }, member) => {
    const leads = leadsForMs === null ? '' : `; ${member} leads on for ${duration(leadsForMs)} without it`;
    return aging(ageMs, `Consul does not answer${since(ageMs)}: ${why}${leads}`);
  },
  consul_reachable: ({ outageMs }) =>
    outageMs === null ? debug('Consul answers') : info(`Consul answers again, after ${duration(outageMs)}`),
  server_unreachable: ({ trouble, why, ageMs, isOwn, isUnexpected }) => {
    if (isUnexpected) return warn('PostgreSQL has ended, and slotkeeper did not stop it: its log says why');
    const text = `PostgreSQL does not answer${since(ageMs)}: ${troubles[trouble ?? 'other'] ?? why}`;
    return unless(isOwn, aging(ageMs, text));
  },
  server_reachable: ({ outageMs, version, role, isFirst, isOwn }) => {
    const text = `PostgreSQL answers again${outageMs === null ? '' : `, after ${duration(outageMs)}`}`;
    return unless(isOwn, info(isFirst ? `PostgreSQL ${version} runs here, as a ${role}` : text));
  },

  slot_verdict_changed: verdictWords,
  slot_lost: ({ gap, isEcho, isKnown }) =>
    unless(isEcho, isKnown === true ? info(lossText(gap)) : error(lossText(gap))),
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
    debug(`Made the slot ${slot} on ${member} from ${template}, without a restart, in ${duration(tookMs)}`),
  failover_mark_set: ({ slot, failover }) =>
    info(
      failover
        ? `Marked the slot ${slot}: PostgreSQL synchronises it to the standbys`
        : `Took the mark off the slot ${slot}: PostgreSQL does not synchronise it any more`,
    ),
  idle_slot_moved: ({ slot }) => debug(`Moved the idle slot ${slot} past WAL that holds nothing for its consumer`),
  slot_advance_slow: ({ slot, tookMs }) =>
    warn(`Advancing the slot ${slot} timed out after ${duration(tookMs)}; continuing in steps with a longer timeout`),
  settings_changed: ({ settings, why }) => {
    const changes = settings.map(({ name, value }) => (value === null ? `${name} is reset` : `${name} = '${value}'`));
    // `gate_changed` says what consumers wait for.
    return unless(why === 'gate', info(`Changed by a reload: ${changes.join(', ')} (${why})`));
  },
  promoted: promotedWords,
  feedback_set: ({ mode }, member) =>
    info(
      {
        on: `Switched hot_standby_feedback on, so that the primary keeps what the slots on ${member} need`,
        off: `Switched hot_standby_feedback off for a moment, so that it can protect an older slot on ${member}, too`,
        reset: `Set hot_standby_feedback back to what the configuration files of ${member} say`,
      }[mode],
    ),
  gate_changed: gateWords,

  action_done: ({ action, slot, tookMs }) =>
    debug(`Done: ${action}${slot === null ? '' : ` ${slot}`}, in ${duration(tookMs)}`),
  action_refused: ({ action, slot, why }) =>
    debug(`Consul refused ${action}${slot === null ? '' : ` ${slot}`}, as something has changed: ${why}`),
  action_failed: ({ action, message, count, ageMs, isEcho }, member) => {
    const often = count === 1 ? '' : `, ${count} times in ${duration(ageMs)}`;
    // Most actions that fail once succeed the next time.
    return unless(
      isEcho || ageMs < settledMs,
      aging(ageMs, `${member} could not ${attemptOf(action)}${often}: ${message}`),
    );
  },
  action_recovered: ({ action, count, ageMs, isEcho }, member) =>
    unless(isEcho, info(`${member} could ${attemptOf(action)} again, after ${duration(ageMs)} and ${count} attempts`)),
  held: ({ subject, why }) =>
    askedFor.has(subject)
      ? info(`The ${subject} that was asked for waits: ${why}`)
      : debug(`Held back, ${subject}: ${why}`),
  wal_skip_degraded: ({ why }) =>
    warn(`A safeguard of the WAL skip failed: ${why}. Check slotkeeper slots --history for gaps`),
  handover_given_up: ({ why }, member) =>
    warn(`The switchover that was asked for is given up, and ${member} leads on: ${why}`),
  released: ({ subject }) => debug(`Not held back any more: ${subject}`),

  problem_appeared: ({ problem: { code, severity, what, fix }, ageMs, isEcho }) => {
    const more = `slotkeeper explain ${code}`;
    const text = `Problem: ${what}; ${fix === null ? `what to do: ${more}` : `to mend it: ${fix} (${more})`}`;
    const isOver = ageMs < settledMs;
    return unless(isEcho || isOver, severity === 'error' ? error(text) : warn(text));
  },
  problem_cleared: ({ problem: { what }, ageMs, isEcho }, member) =>
    unless(isEcho, info(`No longer so on ${member}, after ${duration(ageMs)}: ${what}`)),
  config_accepted: ({ adjusted, isFirst, isEcho }) =>
    unless(
      isEcho || isFirst,
      info(
        `The cluster configuration was changed, and is in force${adjusted === null ? '' : `, but for this: ${adjusted}`}`,
      ),
    ),
  // A problem reports this.
  config_refused: ({ why }) =>
    debug(`The cluster configuration is wrong, and the last good one stays in force: ${why}`),
  config_removed: ({ isEcho }) =>
    unless(isEcho, warn('The cluster configuration was removed from Consul: the last good one stays in force')),
  synchronous_mode_off: ({ isEcho }) =>
    unless(
      isEcho,
      warn('A change of the cluster configuration has switched synchronous_mode off: a failover may lose commits'),
    ),
  config_written: ({ method, client }) =>
    info(`The cluster configuration was written over REST, by ${method}${by(client)}`),
  file_read_again: ({ isTaken }) =>
    info(
      isTaken
        ? "The agent's file was read again, and is in force"
        : "The agent's file was read again and is wrong: nothing changes",
    ),
  command_answered: ({ method, path, client, status }) =>
    info(`${method} ${path} was asked for over REST${by(client)}, and answered with ${status}`),

  rest_listening: ({ url }) => debug(`The REST interface is at ${url}`),
  rest_open: ({ url }) =>
    warn(
      `Everybody who reaches ${url} may run commands on the database hosts, by changing the cluster configuration: set restapi.authentication`,
    ),
  rest_interrupted: ({ why }) =>
    error(`The REST interface has ended and is started again, its clients got no answer: ${why}`),
  rest_access_refused: ({ method, path, client }) =>
    warn(
      `Refused ${method} ${path} over REST${by(client)}: not from there, or not without the right certificate, user name and password`,
    ),
  rest_refusals_unsaid: ({ count }) => warn(`Refused ${count} more REST requests in the last minute`),
  rest_request_failed: ({ method, path, message }) =>
    error(`This is a bug in slotkeeper, please report it: ${method} ${path} over REST failed: ${message}`),
};

/** The code of every event. */
export const eventKinds: readonly string[] = Object.keys(table);

const troubles: Readonly<Record<ServerTrouble, string | null>> = {
  not_running: 'it does not run',
  starting: 'it is starting',
  stopping: 'it is shutting down',
  refused: null,
  timeout: null,
  other: null,
};

function since(ageMs: number): string {
  return ageMs < settledMs ? '' : `, for ${duration(ageMs)} now`;
}

function by(client: string | null): string {
  return client === null ? '' : ` by ${client}`;
}

function endWords(how: Leaving, server: ServerLeft): Words {
  switch (server) {
    case 'running':
      return info(`slotkeeper has ended${how === 'for_successor' ? ' for the next agent' : ''}: PostgreSQL runs on`);
    case 'stopped':
      return info('slotkeeper has ended: PostgreSQL is stopped');
    case 'guarded':
      return error(
        'slotkeeper has ended, and PostgreSQL could not be stopped: its lifeline tries on, once its lease is over',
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
  const { kind, ...fields } = event;
  const rounded = Object.entries(fields).map(([name, value]: readonly [string, unknown]) => {
    return [name, typeof value === 'number' ? Math.round(value) : value] as const;
  });
  return { event: kind, ...plainObject(Object.fromEntries(rounded)) };
}
