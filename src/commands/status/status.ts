import { healthWord } from '../../agent/plan/assessment-words.ts';
import { sayOutlook } from '../../agent/plan/outlook-words.ts';
import { restartAdvice, sayRestart } from '../../agent/plan/restart-advice.ts';
import { listed } from '../../base/listed.ts';
import { summaryOf } from '../../agent/plan/summary-words.ts';
import { printable } from '../../base/printable.ts';
import { assess, concernsBesideOutlook } from '../../cluster/assessment.ts';
import { stalledConsumersIn } from '../../cluster/consumers.ts';
import { type Outlook, withoutConsul } from '../../cluster/outlook.ts';
import { isHarmless, onlyStalls, type SlotOutcome } from '../../cluster/slot-outlook.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import { ConsulError } from '../../consul/port.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { folded } from '../../domain/folded.ts';
import { textOf, withFixAsText } from '../../domain/hints/hint.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { askMember } from '../../peer/member-rest.ts';
import { failoverText, failoverToJson } from '../../report/summaries/failover-words.ts';
import { failoversOf } from '../../report/summaries/failovers.ts';
import { outlookToJson } from '../../report/summaries/outlook-json.ts';
import { accessFor, withCluster } from '../cluster.ts';
import { type Finding, foldedFindings, merged } from '../doctor/checkup.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { adviceLines } from '../terminal/advice-lines.ts';
import { toJson } from '../terminal/json.ts';
import { type Cell, type Colour, type Fitting, left, noteLines, paint, tableLines, wrap } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { type MemberSummary, summarize } from './cluster-summary.ts';
import { detailedConcerns } from './detailed-concerns.ts';
import { missingCell } from './member-rows.ts';
import { fixBelow, repeatsLoss, repeatsOutlook } from './repeats.ts';

/** If there are more slots than this, those without trouble are only counted. */
const mostSlots = 20;
const mostNamesInRow = 3;

/** `slotkeeper status`: the worst problem, what happens if the primary dies now, all problems with their fixes, the members and the slots. */
export async function status(
  options: AccessOptions & { readonly json: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  try {
    return await withCluster(options, terminal, async ({ access, keys, configProblems }) => {
      const { health, outlook } = assess(keys);
      const concerns = concernsBesideOutlook(assess(keys)).filter(
        (concern) => options.json || !(repeatsLoss(keys, concern) || repeatsOutlook(keys, concern)),
      );
      const detailed = await detailedConcerns(keys, concerns, access.rest, terminal.stop);
      const wrong = merged(detailed).toSorted((a, b) => Number(b.state === 'error') - Number(a.state === 'error'));
      const { members, missing_members } = summarize(access.scope, keys, configProblems);
      const document = {
        ...{
          scope: access.scope,
          health,
          outlook: outlookToJson(outlook),
          problems: wrong.map(withFixAsText),
          members,
          missing_members,
        },
        leader_changes: failoversOf(keys)
          .filter(({ isPromotion }) => isPromotion)
          .map(failoverToJson),
      };
      const lines = options.json ? [toJson(document)] : statusLines({ keys, wrong, members }, terminal);
      for (const line of lines) terminal.out(line);
      return exitCodes.ok;
    });
  } catch (error) {
    if (error instanceof ConsulError && !options.json)
      for (const line of await linesWithoutConsul(options, terminal)) terminal.out(line);
    throw error;
  }
}

/** Without Consul, the agent on this host is asked: it remembers who led. */
async function linesWithoutConsul(options: AccessOptions, terminal: Terminal): Promise<readonly string[]> {
  const { agentUrl, rest } = await accessFor(options, terminal);
  const said = agentUrl === null ? null : await sentenceOfAgent(rest, agentUrl, terminal.stop);
  const sentence = said ?? sayOutlook(withoutConsul(null, null));
  return [...adviceLines('', sentence, terminal), `Health: ${healthWord({ health: 'unknown' })}`];
}

/** Null = it does not answer, or does not know either. */
async function sentenceOfAgent(access: RestAccess, url: string, signal: AbortSignal): Promise<string | null> {
  const asked = { method: 'GET', path: '/failover-outlook', timeoutMs: 3_000 } as const;
  try {
    const { sentence } = JSON.parse((await askMember(access, url, asked, signal)).text) as {
      readonly sentence?: unknown;
    };
    return typeof sentence === 'string' ? sentence : null;
  } catch {
    return null;
  }
}

interface Status {
  readonly keys: ClusterKeys;
  readonly wrong: readonly Finding[];
  readonly members: readonly MemberSummary[];
}

export function statusLines({ keys, wrong, members }: Status, fitting: Fitting): readonly string[] {
  const { health, outlook } = assess(keys);
  const headline = sayOutlook(outlook);
  const [worst] = assess(keys).concerns;
  // Only an agent has the hint for a problem that it reports.
  const reported = wrong.find(({ member, subject }) => member === worst?.member && subject === worst.subject);
  const summary = summaryOf(assess(keys), undefined, reported?.fix);
  return [
    ...[...summary, headline].flatMap((line) => adviceLines('', line, fitting)),
    `Health: ${paint(healthWord({ health }), healthColours[health], fitting)}`,
    ...foldedFindings(wrong).flatMap((finding) =>
      findingLines({ ...finding, fix: fixBelow(headline, finding.fix) }, fitting),
    ),
    ...(health === 'unknown' ? [] : memberTable(keys, members, outlook, fitting)),
    ...slotTable(outlook, fitting),
    ...stalledLines(keys, fitting),
    ...failoverLines(keys, fitting),
  ];
}

const healthColours = { ok: 'green', warning: 'yellow', critical: 'red', unknown: 'red' } as const;

function findingLines({ member, subject, state, found, fix }: Finding, fitting: Fitting): readonly string[] {
  const [first = '', ...rest] = paragraph(`${member ?? 'cluster'}: ${subject}: ${found}`, '  ', fitting);
  const mark = paint('!', state === 'error' ? 'red' : 'yellow', fitting);
  return [`${mark}${first.slice(1)}`, ...rest, ...(fix === null ? [] : adviceLines('  hint: ', textOf(fix), fitting))];
}

function paragraph(text: string, indent: string, { columns }: Fitting): readonly string[] {
  const safe = printable(text);
  const lines = columns === null ? [safe] : wrap(safe, columns - indent.length);
  return lines.map((line) => indent + line);
}

function memberTable(
  keys: ClusterKeys,
  members: readonly MemberSummary[],
  outlook: Outlook,
  fitting: Fitting,
): readonly string[] {
  const names = ['Member', 'Role', 'State', failoverHeading(outlook), 'Restart'];
  const rows = members.map(({ name, role, state }) => {
    const restart = sayRestart(restartAdvice(keys, name));
    return [name, role.replaceAll('_', ' '), state, partOf(name, outlook), restart];
  });
  const missing = assess(keys).missing.map(({ name }) => [name, '', missingCell, '', '']);
  return tableLines({ title: null, columns: names.map(left), rows: [...rows, ...missing] }, fitting);
}

function failoverHeading({ leader, vacancy }: Outlook): string {
  return leader === null && vacancy?.answer.kind !== 'keep' ? 'In this failover' : 'If the primary died';
}

/** The member's part in a failover. */
function partOf(name: string, { leader, promotes, successor, orElse, reason, standbys }: Outlook): Cell {
  if (name === leader || reason?.code === 'already_promoted') return '';
  if (name === successor)
    return { text: promotes === 'slotkeeper' ? 'takes over' : 'best to promote', colour: 'green' };
  if (orElse.includes(name)) return 'takes over if it has more WAL';
  const unfit = standbys.find(({ member }) => member === name)?.unfit ?? null;
  if (unfit !== null) return { text: sentenceOf(unfit), colour: 'yellow' };
  return reason === null ? 'could take over' : 'does not take over';
}

/** A paused consumer is no problem until the primary is stopped. */
function stalledLines(keys: ClusterKeys, fitting: Fitting): readonly string[] {
  const slots = stalledConsumersIn(keys);
  if (slots.length === 0) return [];
  const names = listed(slots, 'and', mostNamesInRow);
  const text = `Connected, but confirming nothing: the ${slots.length === 1 ? 'consumer' : 'consumers'} of ${names}. That would hold up a shutdown of the primary.`;
  return noteLines('', text, fitting);
}

const mostFailovers = 3;

/** The latest failovers. */
function failoverLines(keys: ClusterKeys, fitting: Fitting): readonly string[] {
  return failoversOf(keys)
    .slice(0, mostFailovers)
    .flatMap((failover) => noteLines('', failoverText(failover), fitting));
}

const outcomeWords: Readonly<Record<SlotOutcome, { readonly text: string; readonly colour: Colour }>> = {
  lost: { text: 'is lost', colour: 'red' },
  gap: { text: 'may miss changes', colour: 'red' },
  repeats: { text: 'resends many changes', colour: 'yellow' },
  goes_on: { text: 'survives', colour: 'green' },
};

function slotTable(outlook: Outlook, fitting: Fitting): readonly string[] {
  const { slots } = outlook;
  if (slots.length === 0) return [];
  const sorted = slots.toSorted((a, b) => Number(isHarmless(a)) - Number(isHarmless(b)));
  const shown = sorted.filter((slot, index) => index < mostSlots || !isHarmless(slot));
  const folds = folded(shown, (slot) => ({
    about: isHarmless(slot) ? null : slot.slot,
    kind: [slot.outcome, slot.on],
    text: slot.reason === null ? '' : sentenceOf(slot.reason),
    fix: null,
  }));
  const rows = folds.map(({ first: { slot, outcome, on, reason }, names }): readonly Cell[] => [
    names.length > 1 ? listed(names, 'and', mostNamesInRow) : slot,
    onlyStalls({ reason }) ? { text: 'stalls', colour: 'red' } : outcomeWords[outcome],
    reason === null ? '' : `${on}: ${sentenceOf(reason)}`,
  ]);
  const names = ['Slot', failoverHeading(outlook), 'Why'];
  const more = slots.length - shown.length;
  return [
    ...tableLines({ title: null, columns: names.map(left), rows }, fitting),
    ...(more === 0 ? [] : [`and ${more} more that survive`]),
  ];
}
