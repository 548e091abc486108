// What `status` and the Consul check begin with unless the health is OK: what happened, what it costs, and what to run where.

import { inProse } from '../../base/command.ts';
import { listed } from '../../base/listed.ts';
import { printable } from '../../base/printable.ts';
import { redact } from '../../base/redact.ts';
import { sizeText } from '../../base/size.ts';
import type { Assessment } from '../../cluster/assessment.ts';
import type { Concern } from '../../cluster/concern.ts';
import { meaningInRunbook } from '../../cluster/outlook-fixes.ts';
import type { Outlook, Vacancy } from '../../cluster/outlook.ts';
import type { KnownServer } from '../../cluster/ranking.ts';
import { isHarmless, onlyStalls } from '../../cluster/slot-outlook.ts';
import { type Advice, capitalized, type Step, stepsOf, textOf, wordsOf, wordsOfStep } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import { concernText } from './assessment-words.ts';

/** Each part is a sentence, without its final period. */
interface Summary {
  readonly happened: string;
  readonly cost: string;
  /** Null = it cannot be said in a few words. */
  readonly action: string | null;
}

/** Of the three lines together. */
const mostWords = 50;
const mostWordsOfProblem = 22;
const mostNames = 2;
const hintBelow = 'The hint below says what to do';

/**
 * Three lines; none if the health is OK or unknown. `elsewhere`: the last line if the advice is long, or only an agent has it.
 * `fix`: the advice for the worst concern.
 */
export function summaryOf(
  assessment: Assessment,
  elsewhere: string = hintBelow,
  fix?: Advice | null,
): readonly string[] {
  const { health, outlook, concerns } = assessment;
  const [worst] = concerns;
  if (worst === undefined || health === 'unknown') return [];
  const ofPrimary = primarySummary(outlook);
  const { happened, cost, action } = ofPrimary ?? concernSummary({ ...worst, fix: fix ?? worst.fix }, assessment);
  const fits = action !== null && wordsIn(`${happened} ${cost} ${action}`).length <= mostWords;
  const otherwise = ofPrimary === null ? elsewhere : hintBelow;
  return [happened, cost, fits ? action : otherwise].map((line) => `${redact(printable(line))}.`);
}

function wordsIn(text: string): readonly string[] {
  return text.split(/\s+/);
}

/** Null = there is exactly one leader, or its state is not the worst concern. */
function primarySummary(outlook: Outlook): Summary | null {
  const { split, leader, vacancy, failsafeLeader, successor } = outlook;
  if (split !== null) {
    const happened = `${listed(split.primaries, 'and', mostNames)} are primaries at the same time`;
    return { happened, cost: 'Writes to one do not reach the others', action: null };
  }
  if (leader !== null || failsafeLeader !== undefined) return null;
  if (vacancy?.answer.kind === 'keep') return keptSummary(vacancy.answer.server, vacancy.hint);
  const happened = lostPrimaryText(outlook);
  if (vacancy !== undefined) return { happened, cost: vacancyCost(outlook, vacancy), action: vacancyAction(vacancy) };
  if (successor === null)
    return { happened, cost: 'Clients cannot write, and no member is taking over', action: 'The reason follows' };
  return { happened, cost: `Clients cannot write until ${successor} has taken over`, action: 'Nothing to run: wait' };
}

function keptSummary({ name, role, hasAgent, isMember }: KnownServer, fix: Advice): Summary {
  if (hasAgent) {
    const happened = `The primary, ${name}, has not stopped, but is not the leader`;
    return { happened, cost: 'Clients may not find it. Promote no standby', action: capitalized(wordsOf(fix)) };
  }
  const action = capitalized(wordsOf(isMember ? step.startAgent(name) : fix));
  if (role === null)
    return {
      happened: `${name} is running without an agent, and may be the primary`,
      cost: 'Promote no standby',
      action,
    };
  const cost = "The standbys' copies of the slots do not advance. Promote no standby";
  return { happened: `The primary, ${name}, is running without its agent`, cost, action };
}

/** Only its agent can show that a server is stopped. */
function lostPrimaryText({ lastLeader, vacancy }: Outlook): string {
  const isOutdated = vacancy?.answer.kind === 'decide' && vacancy.answer.rivals.some(isRunningPrimary);
  if (isOutdated) return 'A former primary is running, and lacks the latest commits';
  if (lastLeader === undefined || lastLeader.state === 'running') return 'There is no primary';
  return `The primary, ${lastLeader.name}, is ${lastLeader.state === 'stopped' ? 'down' : 'down or unreachable'}`;
}

function isRunningPrimary({ state, role }: KnownServer): boolean {
  return state === 'running' && role === 'primary';
}

function vacancyCost(outlook: Outlook, { answer, lacks, unheard }: Vacancy): string {
  if (answer.kind === 'none') return 'No running member can take over';
  if (answer.kind === 'decide') return 'Whichever data you keep, commits may be lost';
  const { name } = answer.server;
  const others = unheard.length === 0 ? '' : `; ${listed(unheard, 'and', mostNames)} may have more`;
  if (answer.kind === 'start') return `Clients cannot write. ${name} has the best data${others}`;
  const commits =
    lacks === null || lacks === 0n ? 'may lose the last commits' : `loses at least ${sizeText(lacks)} of WAL`;
  return `Promoting ${name} ${commits}${slotsClause(outlook, name)}${others}`;
}

/** Empty where the slots are unknown. */
function slotsClause({ standbys, slotsUnknown }: Outlook, name: string): string {
  const slots = slotsUnknown === null ? (standbys.find(({ member }) => member === name)?.slots ?? []) : [];
  if (slots.length === 0) return '';
  const atRisk = slots.filter((slot) => !isHarmless(slot)).map(({ slot }) => slot);
  return atRisk.length === 0 ? ', but no slot' : `, and endangers ${slotNames(atRisk)}`;
}

/** The first step of the hint, with the condition that makes it safe. */
function vacancyAction({ answer, hint, unheard }: Vacancy): string | null {
  const [first] = stepsOf(hint);
  if (first === undefined || answer.kind === 'decide') return null;
  switch (first.name) {
    case 'promote':
    case 'failover':
      return `Make sure that no primary runs, then ${wordsOfStep(first)}`;
    case 'patroniFailover':
      return `If Patroni promotes no standby, ${wordsOfStep(first)}`;
    case 'startPrimary':
      return unheard.length === 0
        ? `Start ${serverOf(first)}`
        : `Unless a standby was promoted, start ${serverOf(first)}`;
    case 'startStandby':
      return `Start ${serverOf(first)}`;
    case 'startPatroni':
      return `Start Patroni on ${inProse(first.member ?? '')}, unless it is running`;
    case 'startAgent':
      return `If possible, first ${wordsOfStep(first)}; otherwise see below`;
    default:
      return first.command === null || first.risk !== null ? null : capitalized(wordsOfStep(first));
  }
}

function serverOf({ member }: Step): string {
  return `PostgreSQL on ${inProse(member ?? '')}`;
}

/** A hint is given whole or not at all, because its conditions and its risk make it safe. */
function concernSummary(worst: Concern, assessment: Assessment): Summary {
  const { fix } = worst;
  const whole = fix === null ? null : capitalized(textOf(fix)).replace(/\.$/, '');
  const action = worst.subject === 'loss' ? lossAction(fix) : whole;
  return { happened: problemText(worst), cost: concernCost(worst, assessment), action };
}

function lossAction(fix: Advice | null): string | null {
  const acknowledgement = stepsOf(fix).find(({ name }) => name === 'acknowledgeLoss');
  return acknowledgement === undefined ? null : `After the repair, ${wordsOfStep(acknowledgement)}`;
}

function problemText(concern: Concern): string {
  const meaning = concern.isReported === true ? meaningInRunbook(concern.subject) : null;
  const whole = meaning === null ? concernText(concern) : `${concern.member ?? 'cluster'}: ${meaning}`;
  if (wordsIn(whole).length <= mostWordsOfProblem) return whole;
  // The count of a member's ready slots does not say what is wrong.
  const [clause = ''] = whole.replace(/\d+ of \d+ slots? ready; /, '').split(/; | \(/);
  const words = wordsIn(clause);
  return words.length <= mostWordsOfProblem ? clause : `${words.slice(0, mostWordsOfProblem).join(' ')} ..`;
}

function concernCost({ member, subject, code, state }: Concern, { outlook, concerns }: Assessment): string {
  if (subject === 'server' && member === outlook.leader) return 'It is the primary, so clients may be unable to write';
  if (subject === 'loss' && state === 'warning') return "The consumer's data may be incomplete until you check it";
  if (subject === 'loss') return "The consumer's data is incomplete until you repair it";
  if (code === 'changes_lost' || code === 'table_sync_lost') return lostSlotsCost(concerns);
  if (code === 'slot_predates_publication') return 'Its consumer gets no changes until you act';
  if (subject === 'streams' || subject === 'leader_host_failed') return 'If the primary is down, clients cannot write';
  if (subject === 'pause') return 'If the primary failed now, no standby would take over';
  const { successor, slots, slotsUnknown, lacks, reason, promotes } = outlook;
  if (reason?.code === 'already_promoted') return 'Clients may still be sent to the former primary';
  if (successor === null)
    return `If the primary failed now, no standby ${promotes === 'slotkeeper' ? 'would take over' : 'could be promoted'}`;
  const atRisk = slots.filter((slot) => !isHarmless(slot));
  const names = slotNames(atRisk.map(({ slot }) => slot));
  const losses = [
    ...(lacks === null ? [] : [`lose ${sizeText(lacks)} of WAL`]),
    ...(atRisk.length === 0 ? [] : [`${atRisk.every(onlyStalls) ? 'stall' : 'endanger'} ${names}`]),
  ];
  if (losses.length > 0) return `A failover to ${successor} would ${losses.join(' and ')}`;
  if (slotsUnknown !== null) return `It is unknown whether the slots would survive a failover to ${successor}`;
  return `A failover to ${successor} would ${slots.length === 0 ? 'still be possible' : 'keep every protected slot'}`;
}

function lostSlotsCost(concerns: readonly Concern[]): string {
  const lost = concerns.filter(({ subject, isCritical }) => subject === 'lost slot' && isCritical === true);
  const names = lost.flatMap((concern) => concern.names ?? []);
  return names.length > 1
    ? `The consumers of ${slotNames(names)} get no changes until you act`
    : 'Its consumer gets no changes until you act';
}

function slotNames(names: readonly string[]): string {
  return names.length > mostNames
    ? `${names.length} slots`
    : `${names.length === 1 ? 'slot' : 'slots'} ${listed(names)}`;
}
