import { inProse } from '../../base/command.ts';
import { listed } from '../../base/listed.ts';
import type { Assessment } from '../../cluster/assessment.ts';
import { type Concern, onlyNameOf } from '../../cluster/concern.ts';
import { folded } from '../../domain/folded.ts';
import { textOf, type Advice } from '../../domain/hints/hint.ts';
import { actionOf } from '../../domain/runbook/entry.ts';
import { entryOf } from '../manual/runbook.ts';
import { html, prose, type Html } from './html.ts';
import { codeButton, remedy } from './runbook.ts';
import type { Seen } from './seen.ts';

/** Something for a person to do. */
export interface Task {
  readonly isUrgent: boolean;
  /** The member, slot or other subject that it concerns. */
  readonly subject: string;
  /** The slot or other object, if the subject can have this task for each. */
  readonly about?: string | null;
  readonly what: string;
  /** The command that solves it, or an explanation. */
  readonly fix: Advice | null;
  /** Its entry in the runbook. */
  readonly code: string | null;
}

/** The concerns of the assessment, the most urgent first. This agent's problems have their full text. */
export function tasksIn(seen: Seen, { outlook, concerns }: Assessment): readonly Task[] {
  const { self, problems } = seen;
  const own = problems.map(({ code, subject: about = null, severity, what, fix }): Task => {
    return { isUrgent: severity === 'error', subject: self.name, about, what, fix, code };
  });
  const ownCodes = new Set(own.map(({ code }) => code));
  const reported = concerns.filter(({ isReported, subject }) => isReported === true && !ownCodes.has(subject));
  const isRepeat = (concern: Concern): boolean => repeatsSlots(concern, concerns) || repeatsVacancy(concern, outlook);
  const tasks = [
    ...(outlook.reason?.code === 'consul_silent' ? [consulTask(seen)] : []),
    ...concerns.filter((concern) => concern.isReported !== true && !isRepeat(concern)).map(taskOf),
    ...[...own, ...reportedTasks(reported)].filter(({ code }) => !hasSameCause(code, concerns)),
  ];
  // What passes by itself comes last.
  const rank = ({ isUrgent, fix }: Task): number => (isUrgent ? 0 : fix === null ? 2 : 1);
  return foldedTasks(tasks).toSorted((a, b) => rank(a) - rank(b));
}

function foldedTasks(tasks: readonly Task[]): readonly Task[] {
  const folds = folded(tasks, ({ isUrgent, subject, about = null, what, fix, code }) => ({
    about,
    kind: [subject, code, isUrgent],
    text: what,
    fix,
  }));
  return folds.map(({ first, note }) => ({ ...first, what: first.what + note }));
}

function taskOf(concern: Concern): Task {
  const { member, state, found, fix, code, isCritical } = concern;
  const isUrgent = isCritical === true || state === 'error';
  return { isUrgent, subject: member ?? 'Cluster', about: onlyNameOf(concern), what: found, fix, code: code ?? null };
}

/** Member keys contain only the codes of problems, so the texts come from the runbook. */
function reportedTasks(reported: readonly Concern[]): readonly Task[] {
  return [...Map.groupBy(reported, ({ subject }) => subject)].map(([code, group]) => {
    const entry = entryOf(code);
    const subject = listed(group.flatMap(({ member }) => member ?? []));
    return {
      isUrgent: false,
      subject,
      what: entry?.means ?? `reports ${code}`,
      fix: entry === null ? null : actionOf(entry),
      code,
    };
  });
}

/** Whether the concern is about a member's slots, all of which other tasks name as lost or at risk. */
function repeatsSlots({ subject, state, names = [] }: Concern, concerns: readonly Concern[]): boolean {
  if (subject !== 'slots') return false;
  const subjects = state === 'error' ? ['lost slot'] : ['lost slot', 'slots at risk'];
  const named = new Set(concerns.flatMap((other) => (subjects.includes(other.subject) ? (other.names ?? []) : [])));
  return names.every((name) => named.has(name));
}

/** The task about the leader already says that a running primary lacks its agent. */
function repeatsVacancy({ member, subject }: Concern, { vacancy }: Assessment['outlook']): boolean {
  return subject === 'missing' && vacancy?.answer.kind === 'keep' && vacancy.answer.server.name === member;
}

/** Whether another task already has this problem's code or its fix. */
function hasSameCause(code: string | null, concerns: readonly Concern[]): boolean {
  const fix = entryOf(code ?? '')?.inShort;
  return concerns.some(
    (other) =>
      other.isReported !== true && (other.code === code || (fix !== undefined && textOf(other.fix) === textOf(fix))),
  );
}

function consulTask({ consul: { contact }, self }: Seen): Task {
  const why = contact.kind === 'broken' ? contact.why : 'no reply since the agent started';
  const fix = `Check that the Consul agent is running on the host of ${inProse(self.name)} and that the Consul servers have a leader: \`consul operator raft list-peers\``;
  return { isUrgent: true, subject: 'Consul', what: `does not answer: ${why}`, fix, code: 'consul_silent' };
}

/** The runbook's advice if there is no command for it: usually that it passes by itself. */
function adviceOn(code: string | null): Advice | null {
  const entry = code === null ? null : entryOf(code);
  return entry === null ? null : (entry.byItself ?? actionOf(entry));
}

export function todoSection(tasks: readonly Task[]): Html {
  if (tasks.length === 0) return html`<p class="quiet">No action is needed.</p>`;
  return html`<ol class="tasks">
    ${tasks.map(
      ({ isUrgent, subject, what, fix, code }) =>
        html`<li class="${isUrgent ? 'bad' : 'poor'}">
          <p><strong>${subject}</strong>: ${prose(what)} ${codeButton(code)}</p>
          ${remedy(fix ?? adviceOn(code))}
        </li>`,
    )}
  </ol>`;
}
