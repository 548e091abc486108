import { inProse } from '../../base/command.ts';
import { listed } from '../../base/listed.ts';
import { shellWord } from '../../base/quote.ts';
import { sizeText } from '../../base/size.ts';
import { assess } from '../../cluster/assessment.ts';
import { missingFix } from '../../cluster/concerns.ts';
import { isHarmless, type Outlook, type SlotOutlook } from '../../cluster/outlook.ts';
import type { ClusterKeys, Member } from '../../domain/cluster.ts';
import { formatLsn } from '../../domain/lsn.ts';
import { codeOf, sentenceOf } from '../../domain/reason.ts';
import { isUnready } from '../../domain/slot.ts';
import { consumersIn, isNearInvalidation } from '../../cluster/consumers.ts';
import { invalidationText } from '../consumers.ts';
import { promotionHint } from '../../plan/outlook-words.ts';
import { entryOf } from '../runbook.ts';
import { html, prose, type Html } from './html.ts';
import { troubleOf } from './members.ts';
import { codeButton, remedy } from './runbook.ts';
import type { Gone, Seen } from './seen.ts';

/** Something for a person to do. */
export interface Task {
  readonly isUrgent: boolean;
  /** The member, slot or other subject that it concerns. */
  readonly subject: string;
  readonly what: string;
  /** The command that solves it, or an explanation. */
  readonly fix: string | null;
  /** Its entry in the runbook. */
  readonly code: string | null;
}

/** All problems, the most urgent first. */
export function tasksIn(seen: Seen, outlook: Outlook, gone: readonly Gone[] = []): readonly Task[] {
  const { keys, contact } = seen.consul;
  const silent = contact.kind === 'good' ? [] : [consulTask(seen)];
  if (keys === null) return silent;
  const [ofAll, ofSlots] = [leaderTasks(outlook), slotTasks(outlook)];
  // Reports of agents that have the same causes are not further tasks.
  const told = new Set(ofAll.map(({ code }) => code));
  if (ofSlots.some(({ code }) => code === 'unprotected')) told.add('slot_unprotected');
  const tasks = [
    ...silent,
    ...ofAll,
    ...lostTasks(keys),
    ...(silent.length === 0 ? invalidationTasks(keys) : []),
    ...(silent.length === 0 ? successionTasks(outlook) : []),
    ...memberTasks(keys),
    ...gone.map(goneTask),
    ...ofSlots,
    ...[...ownTasks(seen, outlook), ...othersTasks(keys, seen, outlook)].filter(({ code }) => !told.has(code)),
  ];
  // What passes by itself comes last.
  const rank = ({ isUrgent, fix }: Task): number => (isUrgent ? 0 : fix === null ? 2 : 1);
  const rest = silent.length === 0 ? concernTasks(keys, tasks.length > 0) : [];
  return [...tasks, ...rest].toSorted((a, b) => rank(a) - rank(b));
}

function consulTask({ consul: { contact }, self }: Seen): Task {
  const why = contact.kind === 'broken' ? contact.why : 'no reply since the agent started';
  const fix = `Check that the Consul agent is running on the host of ${inProse(self.name)} and that the Consul servers have a leader: \`consul operator raft list-peers\``;
  return { isUrgent: true, subject: 'Consul', what: `does not answer: ${why}`, fix, code: 'consul_silent' };
}

function leaderTasks(outlook: Outlook): readonly Task[] {
  const { leader, split, isWritable, successor, reason, failsafeLeader, promotion } = outlook;
  const isUrgent = true;
  if (failsafeLeader !== undefined && split === null) {
    const what = 'is running in failsafe mode without the leader key';
    return [
      { isUrgent, subject: failsafeLeader, what, fix: 'Restore its connection to Consul.', code: 'failsafe_agreed' },
    ];
  }
  const several: Task = {
    ...{ isUrgent, subject: listed(split?.primaries ?? []), what: 'are primaries at the same time' },
    ...{ fix: split?.fix ?? null, code: 'two_primaries' },
  };
  const because = successor === null && reason !== null ? `: ${sentenceOf(reason)}` : '';
  const nobody: Task = {
    ...{
      isUrgent,
      subject: 'The cluster',
      what: `has no leader${isWritable ? '' : ', and clients cannot write'}${because}`,
    },
    ...{
      fix:
        successor === null
          ? (entryOf('no_leader')?.toDo ?? null)
          : promotion === undefined
            ? `Wait a few seconds: ${inProse(successor)} is about to take over.`
            : promotionHint(promotion, successor),
    },
    code: 'no_leader',
  };
  return [...(split === null ? [] : [several]), ...(leader === null ? [nobody] : [])];
}

/** Nobody could take over from the leader, or its slots are not known. */
function successionTasks({ leader, successor, reason, lacks, slotsUnknown }: Outlook): readonly Task[] {
  const isUrgent = false;
  if (leader === null) return [];
  if (reason?.code === 'paused')
    return [
      {
        ...{ isUrgent, subject: 'The cluster', what: 'is paused: automatic failover is off' },
        ...{ fix: '`slotkeeper resume`', code: 'paused' },
      },
    ];
  if (successor !== null && lacks !== null) {
    const what = `would lose the last ${sizeText(lacks)} of WAL if it took over`;
    return [
      {
        isUrgent,
        subject: successor,
        what,
        fix: `Check the PostgreSQL log on ${inProse(successor)} for the cause of the lag.`,
        code: null,
      },
    ];
  }
  const [what, why] =
    successor === null
      ? ['has no standby that can take over', reason]
      : ['does not report its slots', slotsUnknown?.code === 'server_down' ? null : slotsUnknown];
  if (why === null) return [];
  return [{ isUrgent, subject: leader, what: `${what}: ${sentenceOf(why)}`, fix: null, code: codeOf(why) }];
}

function lostTasks({ status }: ClusterKeys): readonly Task[] {
  return [...(status?.value?.extras?.lost ?? [])].map(([slot, { from, why }]) => ({
    ...{ isUrgent: true, subject: slot, what: `has lost the changes since ${formatLsn(from)}: ${why}` },
    ...{
      fix: entryOf('changes_lost')?.toDo?.replaceAll('<slot>', () => shellWord(slot)) ?? null,
      code: 'changes_lost',
    },
  }));
}

/** One task for all slots that will soon exceed `max_slot_wal_keep_size`. */
function invalidationTasks(keys: ClusterKeys): readonly Task[] {
  const near = consumersIn(keys)
    .filter(isNearInvalidation)
    .sort((a, b) => (a.secondsLeft ?? 0) - (b.secondsLeft ?? 0));
  const [first] = near;
  if (first === undefined) return [];
  const subject = listed(
    near.map(({ slot }) => slot),
    'and',
    5,
  );
  const what = `will be invalidated by max_slot_wal_keep_size${near.length === 1 ? '' : ', the first'} ${invalidationText(first) ?? ''}`;
  const fix = 'Start the consumer or find out why it is slow. To gain time, raise `max_slot_wal_keep_size`.';
  return [{ isUrgent: true, subject, what, fix, code: 'consumer_behind' }];
}

const startAgent = 'On its host, run `systemctl start slotkeeper`';

function memberTasks(keys: ClusterKeys): readonly Task[] {
  return [...keys.members].flatMap(([name, key]) => {
    const trouble = troubleOf(keys, name, key);
    if (trouble?.isGrave !== true || key.value?.role === 'primary') return [];
    const fix = key.session === null ? startAgent : `Check the PostgreSQL log on ${inProse(name)}.`;
    return [{ isUrgent: false, subject: name, what: trouble.text, fix, code: null }];
  });
}

function goneTask({ name }: Gone): Task {
  const what = 'is missing: its agent has stopped or cannot reach Consul, so the state of its server is unknown';
  return { isUrgent: false, subject: name, what, fix: missingFix(name), code: 'member_missing' };
}

/** The concerns that have no task of their own. */
const unmatched: ReadonlySet<string> = new Set(['declared slot', 'gate', 'member names', 'stream']);

/** The page never says that there is nothing to do while the assessment has a concern. */
function concernTasks(keys: ClusterKeys, hasOthers: boolean): readonly Task[] {
  return assess(keys)
    .concerns.filter(({ subject }) => !hasOthers || unmatched.has(subject))
    .map(({ member, found, fix }) => ({
      isUrgent: false,
      subject: `${member ?? 'Cluster'}:`,
      what: found,
      fix,
      code: null,
    }));
}

function ownTasks({ problems, self }: Seen, outlook: Outlook): readonly Task[] {
  const further = problems.filter(({ code }) => !isToldOfSlots(outlook, code, self.name));
  return further.map(({ code, severity, what, fix }) => ({
    ...{ isUrgent: severity === 'error', subject: self.name, what, fix, code },
  }));
}

/** Slots with the same fate for the same reason are one task. */
function slotTasks({ slots }: Outlook): readonly Task[] {
  const groups = new Map<string, SlotOutlook[]>();
  for (const found of slots.filter((slot) => !isHarmless(slot))) {
    const { outcome, on, reason, fix } = found;
    const key = [outcome, on, reason === null ? '' : codeOf(reason), fix].join('\n');
    groups.set(key, [...(groups.get(key) ?? []), found]);
  }
  return [...groups.values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const { outcome, on, reason, fix } = first;
    const fate = outcome === 'gap' ? 'might miss changes' : 'would be lost';
    const why = reason === null ? '' : `: ${sentenceOf(reason)}`;
    const subject = listed(
      group.map(({ slot }) => slot),
      'and',
      5,
    );
    const what = `${fate} in a failover to ${on}${why}`;
    return [{ isUrgent: false, subject, what, fix, code: reason === null ? null : codeOf(reason) }];
  });
}

/** Problems that one change solves for all members. */
const mendedForAll: ReadonlySet<string> = new Set(['max_replication_slots', 'restart_never']);

/** Whether the task on a slot already explains how to solve what this member reports. */
function isToldOfSlots({ slots }: Outlook, code: string, member: string): boolean {
  const fix = entryOf(code)?.inShort;
  return slots.some((slot) => !isHarmless(slot) && slot.fix === fix && (slot.on === member || mendedForAll.has(code)));
}

/** The member, and its slots if the problem keeps them from being ready. */
function subjectOf(name: string, value: Member | null, code: string): string {
  const slots = [...(value?.slots.values() ?? [])].filter(isUnready);
  const isOfSlots = entryOf(code)?.inShort !== undefined && slots.length > 0;
  return isOfSlots
    ? `${listed(
        slots.map(({ slot }) => slot),
        'and',
        3,
      )} on ${name}`
    : name;
}

/** Their keys contain only the codes; the texts come from the runbook. */
function othersTasks({ members }: ClusterKeys, { self, problems }: Seen, outlook: Outlook): readonly Task[] {
  const own = new Set<string>(problems.map(({ code }) => code));
  const sayers = new Map<string, string[]>();
  for (const [name, { value }] of members) {
    if (name === self.name) continue;
    for (const code of value?.extras?.problems ?? [])
      if (!own.has(code) && !isToldOfSlots(outlook, code, name))
        sayers.set(code, [...(sayers.get(code) ?? []), subjectOf(name, value, code)]);
  }
  return [...sayers].map(([code, names]) => {
    const entry = entryOf(code);
    const what = entry?.means ?? `reports ${code}`;
    return { isUrgent: false, subject: listed(names), what, fix: entry?.toDo ?? null, code };
  });
}

/** The runbook's advice if there is no command for it: usually that it passes by itself. */
function adviceOn(code: string | null): string | null {
  const entry = code === null ? null : entryOf(code);
  return entry?.byItself ?? entry?.toDo ?? null;
}

export function todoSection(tasks: readonly Task[]): Html {
  if (tasks.length === 0) return html`<p class="quiet">No action is needed.</p>`;
  return html`<ol class="tasks">
    ${tasks.map(
      ({ isUrgent, subject, what, fix, code }) =>
        html`<li class="${isUrgent ? 'bad' : 'poor'}">
          <p><strong>${subject}</strong>${/^[A-Z]/.test(what) ? ':' : null} ${prose(what)} ${codeButton(code)}</p>
          ${remedy(fix ?? adviceOn(code))}
        </li>`,
    )}
  </ol>`;
}
