import type { ReasonCode } from '../domain/reason.ts';
import type { ProblemCode } from '../domain/problem.ts';
import { clusterProblems, configProblems } from '../domain/runbook/cluster-problems.ts';
import { credentialProblemEntries } from '../domain/runbook/credential-problems.ts';
import type { Entry } from '../domain/runbook/entry.ts';
import { heldReasonEntries } from '../domain/runbook/held-reasons.ts';
import { leaderReasonEntries } from '../domain/runbook/leader-reasons.ts';
import { managedReasonEntries } from '../domain/runbook/managed-reasons.ts';
import { serverProblems } from '../domain/runbook/server-problems.ts';
import { situationEntries } from '../domain/runbook/situations.ts';
import { slotProblems } from '../domain/runbook/slot-problems.ts';
import { slotReasonEntries, standbyReasonEntries } from '../domain/runbook/slot-reasons.ts';

/** Every code that has an entry. `told` and `problem` stand for the code of something else. */
export type RunbookCode = ProblemCode | keyof typeof situationEntries | Exclude<ReasonCode, 'told' | 'problem'>;

interface Section {
  readonly title: string;
  /** How to see that a problem of this section is over, unless its entry says it. */
  readonly over: string;
  readonly entries: Readonly<Partial<Record<RunbookCode, Entry>>>;
}

const doctorIsSilent = '`slotkeeper doctor` does not name it any more.';
const slotIsReady = '`slotkeeper slots` says `ready`.';
const planIsSilent = '`slotkeeper plan` on that host does not name it any more.';

/** First what needs a person, then what usually passes by itself. */
const sections: readonly Section[] = [
  { title: 'Problems of the cluster', over: doctorIsSilent, entries: clusterProblems },
  { title: 'Problems of slots', over: doctorIsSilent, entries: slotProblems },
  { title: 'Problems of a server', over: doctorIsSilent, entries: serverProblems },
  { title: 'Problems of the configuration', over: doctorIsSilent, entries: configProblems },
  { title: 'Problems of credentials', over: doctorIsSilent, entries: credentialProblemEntries },
  { title: 'What only monitoring sees', over: doctorIsSilent, entries: situationEntries },
  {
    title: 'Why a slot is not ready',
    over: slotIsReady,
    entries: { ...slotReasonEntries, ...standbyReasonEntries },
  },
  { title: 'Why nothing is done with a slot', over: planIsSilent, entries: heldReasonEntries },
  { title: 'Why a member does not lead, or hand over', over: planIsSilent, entries: leaderReasonEntries },
  { title: 'What a server waits for', over: planIsSilent, entries: managedReasonEntries },
];

const entries: ReadonlyMap<string, Entry> = new Map(
  sections.flatMap((section) =>
    Object.entries(section.entries).map(([code, entry]) => [
      code,
      entry.toDo === undefined ? entry : { over: section.over, ...entry },
    ]),
  ),
);

/** All codes, in the order of the runbook. */
export const runbookCodes: readonly string[] = [...entries.keys()];

/** The entry of a code; null = there is no such code. */
export function entryOf(code: string): Entry | null {
  return entries.get(code) ?? null;
}

/** The address of the runbook on an agent, by its `api_url`. Each code is the name of its entry there. */
export function runbookAt(apiUrl: string): string {
  return new URL('/runbook', apiUrl).href;
}

/** The runbook as a document. */
export function runbookDocument(): string {
  return [
    '# When something is wrong',
    '',
    'Made from what the program knows: `slotkeeper explain all --markdown > docs/operate.md`.',
    '',
    '`slotkeeper doctor` names everything that is wrong, each with a code and mostly with the command that mends it. `slotkeeper slots --json`,',
    '`slotkeeper plan --json`, REST, the log and the [alerts](monitoring.md) have the same codes. `slotkeeper explain <code>` shows one entry.',
    '',
    ...sections.flatMap(({ title, over, entries: some }) => {
      const all = Object.entries(some);
      const passing = all.filter(([, { toDo }]) => toDo === undefined);
      return [
        `## ${title}`,
        '',
        `Unless the entry says otherwise, it is over when ${over}`,
        '',
        ...all.flatMap(([code, { means, toDo, ...entry }]) =>
          toDo === undefined ? [] : [`### ${code}`, '', means, '', ...pointsOf({ ...entry, toDo }), ''],
        ),
        ...(passing.length === 0 ? [] : ['### Nothing to do about these', '']),
        ...passing.map(([code, { means, byItself }]) => `- \`${code}\`: ${[means, byItself].join(' ').trim()}`),
        ...(passing.length === 0 ? [] : ['']),
      ];
    }),
  ].join('\n');
}

/** The other parts of an entry, one point a line. */
function pointsOf({ byItself, toDo, over }: Omit<Entry, 'means'>): readonly string[] {
  return [
    ...(byItself === undefined ? [] : [`- By itself: ${byItself}`]),
    ...(toDo === undefined ? [] : [`- To do: ${toDo}`]),
    ...(over === undefined ? [] : [`- Over when: ${over}`]),
  ];
}
