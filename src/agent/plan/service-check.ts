import { onceForEachPair } from '../../base/once.ts';
import { printable } from '../../base/printable.ts';
import { redact } from '../../base/redact.ts';
import type { Assessment, ClusterHealth } from '../../cluster/assessment.ts';
import { reportedConcern, verdictConcerns } from '../../cluster/member-concerns.ts';
import type { Outlook } from '../../cluster/outlook.ts';
import { ownVerdictsIn } from '../../cluster/slot-table.ts';
import { checkStateOf, checkStatusOf, fitted, worstStatus } from '../../domain/check.ts';
import { wordsOf } from '../../domain/hints/hint.ts';
import type { Problem } from '../../domain/problem.ts';
import { codeOf, type Reason } from '../../domain/reason.ts';
import type { CheckState } from '../../domain/service.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import type { View } from '../../turn/view.ts';
import { alertText, furtherConcerns, headlineOf } from './assessment-words.ts';
import { assessmentOfView } from './outlook.ts';
import { summaryOf } from './summary-words.ts';

const statuses: Readonly<Record<ClusterHealth, CheckState['status']>> = {
  ok: 'passing',
  warning: 'warning',
  critical: 'critical',
  // A short outage of Consul must not page anybody. If it lasts, the other members report this one as missing.
  unknown: 'warning',
};

/** The rest of the output is kept for the sentence on the next failover and for this member's slots. */
const longestProblems = 2_200;

/** The health of the cluster, unless this member knows of something worse: its key may be outdated, or not its own. */
export function checkStatus(view: View, problems: readonly Problem[]): CheckState['status'] {
  const { health } = assessmentOfView(view);
  const isWell = problems.length === 0 && view.session.kind === 'held';
  return worstStatus([statuses[health], checkStatusOf(view.verdicts), isWell ? 'passing' : 'warning']);
}

/** What the check `slots` says: all that `status --check` reports, this agent's problems in full, and its slots. */
export function wantedCheck(view: View, problems: readonly Problem[]): CheckState {
  const assessment = assessmentOfView(view);
  const { name } = view.self;
  const { health, outlook } = assessment;
  const ownText = ({ code, what }: Problem): string => `${name}: ${code}: ${what}`;
  const own = problems.map(ownText);
  const headline = headlineOf(assessment, (worst) => {
    const problem = worst.member === name ? problems.find(({ code }) => code === worst.subject) : undefined;
    return problem === undefined ? alertText(worst) : ownText(problem);
  });
  const ownCodes = new Set<string>(problems.map(({ code }) => code));
  const concerns = furtherConcerns(assessment).filter(
    ({ member, subject, isReported }) =>
      !(isReported === true && ownCodes.has(subject)) && !(member === name && subject === 'slots'),
  );
  const session = view.session.kind === 'held' ? [] : [`${name}: its agent has no Consul session: ${view.session.why}`];
  // While the keys show nothing wrong, this member may know better.
  const ofSlots = health === 'ok' ? verdictConcerns(view.consul.keys, name, view.verdicts, []) : [];
  const all = [...[...concerns, ...ofSlots].map(alertText), ...session, ...own].map((line) => printable(redact(line)));
  const lines = fitted(
    all.filter((line) => !headline.includes(`${line}.`)),
    longestProblems,
  );
  // A handler gets the first text of an alert, which can precede this member's key.
  const ownConcerns = [...ofSlots, ...problems.map(({ code }) => reportedConcern(name, code))];
  const known = health === 'ok' ? { ...assessment, health: 'warning' as const, concerns: ownConcerns } : assessment;
  const summary = summaryOf(known, 'Run `slotkeeper status` for the hint');
  const heading =
    health === 'ok' ? [...summary, ...lines, ...headline] : [...new Set([...summary, ...headline]), ...lines];
  // Without a leader a standby may have no verdicts, which does not mean that it has no slots.
  const verdicts = ownVerdictsIn(view.consul.keys, name, view.verdicts);
  const isSilentOnSlots = verdicts.length === 0 && outlook.leader === null;
  const output = isSilentOnSlots ? heading.join('\n') : checkStateOf(verdicts, heading).output;
  return {
    status: checkStatus(view, problems),
    slotsStatus: checkStatusOf(view.verdicts),
    output: redact(output),
    gist: checkGist(view, problems),
  };
}

/** See `CheckState.gist`. */
export function checkGist(view: View, problems: readonly Problem[]): string {
  const own = problems.map(({ code, subject }) => `${code} ${subject ?? ''}`);
  return [gistOf(assessmentOfView(view), view.verdicts), view.session.kind, ...own].join('\n');
}

const gistOf = onceForEachPair(({ health, outlook, concerns }: Assessment, verdicts: readonly SlotVerdict[]): string =>
  JSON.stringify([
    health,
    outlookGist(outlook),
    concerns.map(({ member, subject, code, names }) => [member, subject, code, names]),
    verdicts.length,
    verdicts.flatMap(({ slot, verdict }) =>
      verdict.kind === 'ready' ? [] : [[slot, verdict.kind, codeOf(verdict.reason)]],
    ),
  ]),
);

function outlookGist(outlook: Outlook): readonly unknown[] {
  const { leader, successor, orElse, reason, slots, slotsUnknown, writing, vacancy, unreadySlots } = outlook;
  const code = (of: Reason | null): string | null => (of === null ? null : codeOf(of));
  return [
    [
      leader,
      successor,
      orElse,
      code(reason),
      code(slotsUnknown),
      writing,
      // The hint without its figures, which drift.
      vacancy && [vacancy.answer.kind, wordsOf(vacancy.hint).replaceAll(/[\d/]/g, '')],
      unreadySlots,
    ],
    [outlook.takesOverMs, outlook.afterHostLossMs, outlook.replay, outlook.excluded],
    outlook.standbys.map(({ member, unfit }) => [member, code(unfit)]),
    // The sentence names a single slot, and counts several.
    [slots.length, slots[0]?.slot],
    slots.flatMap(({ slot, outcome }) => (outcome === 'goes_on' ? [] : [[slot, outcome]])),
  ];
}
