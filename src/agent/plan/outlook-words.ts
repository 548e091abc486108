import { listed } from '../../base/listed.ts';
import { onceForEach } from '../../base/once.ts';
import { printable } from '../../base/printable.ts';
import { sizeText } from '../../base/size.ts';
import { isBlind, type Outlook, type Writing } from '../../cluster/outlook.ts';
import { runsText } from '../../cluster/ranking-words.ts';
import type { KnownServer } from '../../cluster/ranking.ts';
import { fateOf, isHarmless, onlyStalls, type SlotOutlook } from '../../cluster/slot-outlook.ts';
import type { StandbyOutlook } from '../../cluster/standby-outlook.ts';
import { type Advice, textOf } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import { codeOf, type Reason, sentenceOf } from '../../domain/reason.ts';

/**
 * The outlook in words, the same in every report: a summary, then details and hints. For example: `If the primary (node1) died now:
 * node2 takes over in about a second (30 s if the host is gone); all 8 slots survive.`
 */
export const sayOutlook = onceForEach((outlook: Outlook): string => {
  const { split, writing, leader, reason, vacancy } = outlook;
  if (split !== null)
    return printable(
      `${listed(split.primaries)} are primaries at the same time. Writes to one do not reach the others. Hint: ${textOf(split.fix)}.`,
    );
  if (reason?.code === 'already_promoted')
    return printable(`${sentenceOf(reason)} until its session expires. Do not promote another standby.`);
  const { failsafeLeader } = outlook;
  if (failsafeLeader !== undefined)
    return printable(
      `${failsafeLeader} cannot reach Consul and remains the primary in failsafe mode. ${writingWords.agreement(failsafeLeader)}.`,
    );
  if (vacancy?.answer.kind === 'keep' && !vacancy.answer.server.hasAgent)
    return printable(`${besideRunningPrimary(outlook, vacancy.answer.server, vacancy.hint).join('. ')}.`);
  const sentences = [
    reason !== null && isBlind(outlook)
      ? `${sentenceOf(reason)}. The outcome of a failover is unknown`
      : `${whenIn(outlook)}: ${insteadIn(outlook)}${[whoIn(outlook), ...silenceIn(outlook), ...slotsIn(outlook)].join('; ')}`,
    ...relianceIn(outlook),
    ...slotDetails(outlook),
    ...(outlook.excluded.length === 0 ? [] : [`The configuration leaves ${slotNames(outlook.excluded)} unprotected`]),
    ...othersIn(outlook),
    ...(vacancy === undefined ? [] : [`Hint: ${textOf(vacancy.hint)}`]),
    ...(reason?.code === 'paused' && vacancy === undefined ? [`Hint: ${textOf(step.resume(null))}`] : []),
    ...(writing === null ? [] : [writingWords[writing](leader ?? 'the primary')]),
  ];
  return printable(`${sentences.join('. ')}.`);
});

/** Only the primary's agent is missing. */
function besideRunningPrimary(outlook: Outlook, primary: KnownServer, fix: Advice): readonly string[] {
  const ifItDied = `If it died now: ${[whoIn(outlook), ...slotsIn(outlook)].join('; ')}`;
  return [
    `Do not promote a standby: ${runsText(primary)}`,
    "Until the agent runs, the standbys' copies do not advance, and new slots are not protected",
    ...(outlook.promotes === 'others' ? [ifItDied] : []),
    `Hint: ${textOf(fix)}`,
  ];
}

/** People's first question while Consul is down: whether clients can write. */
const writingWords: Readonly<Record<Writing, (primary: string) => string>> = {
  free: (primary) => `Clients can still write: ${primary} does not need Consul for that`,
  patroni: (primary) => `Clients can write as long as Patroni keeps ${primary} as the primary`,
  lease: (primary) => `Clients can still write, but ${primary} stops within seconds unless Consul renews its lease`,
  agreement: (primary) => `Clients can write as long as all other members answer ${primary}`,
  over: (primary) => `Clients cannot write: ${primary} has stopped because its lease expired`,
  primary: (primary) => `Clients can write only while ${primary} itself reaches Consul`,
};

function whenIn({ leader, isStandbyCluster, isWritable }: Outlook): string {
  const role = isStandbyCluster ? 'standby leader' : 'primary';
  if (leader !== null) return `If the ${role} (${leader}) died now`;
  return `There is no leader${isWritable ? '' : ', and clients cannot write'}`;
}

/** What is better than the promotion that the rest of the sentence describes. */
function insteadIn({ vacancy, promotes }: Outlook): string {
  const answer = promotes === 'others' ? vacancy?.answer : undefined;
  if (answer?.kind === 'start') return `${answer.server.name} is stopped, and is the best server to use. Without it, `;
  if (answer?.kind !== 'keep') return '';
  return `${answer.server.name} has not stopped, so promote no standby now. After it has, `;
}

function whoIn({ leader, promotes, successor, orElse, reason, lacks, ...times }: Outlook): string {
  if (successor === null) {
    const why = reason === null ? '' : `, because ${sentenceOf(reason)}`;
    return `no standby ${promotes === 'slotkeeper' ? 'takes over' : 'can be promoted'}${why}`;
  }
  const without = lacks === null ? '' : `, losing the last ${sizeText(lacks)} of WAL`;
  if (promotes === 'others') return `${successor} is the best standby to promote${without}`;
  const others = orElse.length === 0 ? '' : ` (or ${listed(orElse, 'or')}, if it has more WAL by then)`;
  if (times.waits !== undefined) return `${successor}${others} is next, but cannot take over yet (${times.waits})`;
  if (times.replay !== undefined)
    return `${successor}${others} takes over after replaying its WAL (replay is ${times.replay} on ${successor})${without}`;
  const { takesOverMs, afterHostLossMs } = times;
  if (takesOverMs === null) return `${successor}${others} takes over once its server has started`;
  if (leader === null) return `${successor}${others} is about to take over`;
  const hostLoss = afterHostLossMs === null ? '' : ` (${seconds(afterHostLossMs)} if the host is gone)`;
  return `${successor}${others} takes over in about ${seconds(takesOverMs)}${hostLoss}${without}`;
}

function silenceIn({ silent }: Outlook): readonly string[] {
  return silent.length === 0
    ? []
    : [`${listed(silent)} ${silent.length === 1 ? 'has' : 'have'} stopped confirming WAL`];
}

/** A silent standby may only have lost its stream, so it is still named if the election can choose no other. */
function relianceIn({ promotes, successor, silent, standbys }: Outlook): readonly string[] {
  if (promotes !== 'slotkeeper' || successor === null || !silent.includes(successor)) return [];
  const isOnlyOne = standbys.every(({ member, unfit }) => member === successor || unfit !== null);
  return isOnlyOne
    ? [`No other standby qualifies, so if ${successor} is frozen or down, the failover waits for it`]
    : [];
}

function seconds(ms: number): string {
  return ms <= 1_000 ? 'a second' : `${Math.round(ms / 1_000)} s`;
}

function slotsIn({
  successor,
  reason,
  slots: worst,
  standbys,
  slotsUnknown,
  unreadySlots,
  promotion,
  excluded,
  hasLostSlots,
}: Outlook): readonly string[] {
  if (unreadySlots !== null)
    return [unreadySlots === 0 ? 'every slot is ready there' : `${unreadySlots} of its slots are not ready`];
  if (slotsUnknown !== null)
    return slotsUnknown.code === reason?.code ? [] : [`the state of the slots is unknown: ${sentenceOf(slotsUnknown)}`];
  if (successor === null) return [];
  // The summary is about the successor. The details name the other candidates on which a slot would fare worse.
  const slots = standbys.find(({ member }) => member === successor)?.slots ?? worst;
  const isBetter = slots.filter(isHarmless).length > worst.filter(isHarmless).length;
  const where = isBetter ? ` on ${successor}` : '';
  if (slots.length === 0 && hasLostSlots) return ['the primary has no protected slot left'];
  if (slots.length === 0) return [excluded.length === 0 ? 'there are no logical slots' : 'no slot is protected'];
  const safe = slots.filter(isHarmless).map(({ slot }) => slot);
  const count = safe.length;
  if (promotion !== undefined)
    return [count === 0 ? 'no slot is ready there' : `${slotNames(safe)} ${count === 1 ? 'is' : 'are'} ready there`];
  if (count === 0) return ['no slot survives'];
  if (count < slots.length)
    return [`${count} of ${slots.length} slots ${count === 1 ? 'survives' : 'survive'}${where}`];
  return [
    count === 1
      ? `${slotNames(safe)} survives${where}`
      : `${count === 2 ? 'both' : `all ${count}`} ${excluded.length === 0 ? '' : 'protected '}slots survive${where}`,
  ];
}

const mostGroups = 2;
const mostNames = 3;

function slotDetails({ slots, orElse, slotsUnknown, unreadySlots }: Outlook): readonly string[] {
  if (slotsUnknown !== null || unreadySlots !== null) return [];
  const groups = grouped(slots.filter(({ outcome }) => outcome !== 'goes_on'));
  const said = groups.slice(0, mostGroups).flatMap((group) => groupInWords(group, orElse.length > 0));
  const left = groups.slice(mostGroups).flat().length;
  return [...said, ...(left === 0 ? [] : [`Run \`slotkeeper status\` for ${left} more`])];
}

/** Slots with the same outcome for the same reason and with the same fix, the worst first. */
function grouped(slots: readonly SlotOutlook[]): readonly (readonly SlotOutlook[])[] {
  const groups = new Map<string, SlotOutlook[]>();
  for (const found of slots) {
    const { outcome, on, reason } = found;
    const key = [outcome, on, reason === null ? '' : codeOf(reason), textOf(found.fix)].join(' ');
    groups.set(key, [...(groups.get(key) ?? []), found]);
  }
  const order = ['lost', 'gap', 'repeats'];
  return [...groups.values()].sort(
    ([a], [b]) => order.indexOf(a?.outcome ?? 'repeats') - order.indexOf(b?.outcome ?? 'repeats'),
  );
}

function groupInWords(group: readonly SlotOutlook[], namesMember: boolean): readonly string[] {
  const [first] = group;
  if (first === undefined) return [];
  const names = group.map(({ slot }) => slot);
  const where = namesMember ? ` on ${first.on}` : '';
  const why = first.reason === null ? '' : `, because ${inShort(first.reason, first.on, names.length === 1)}`;
  const detail = `${names.length === 1 ? 'Slot' : 'Slots'} ${shortList(names)} ${fateOf(first)}${where}${why}`;
  return first.fix === null ? [detail] : [detail, `Hint: ${textOf(first.fix)}`];
}

/** If something else promotes, any standby may become the primary. */
function othersIn({ promotes, successor, standbys, slotsUnknown }: Outlook): readonly string[] {
  if (promotes === 'slotkeeper' || slotsUnknown !== null) return [];
  return standbys
    .filter(({ member, unfit }) => unfit === null && member !== successor)
    .flatMap(({ member, slots }: StandbyOutlook) => {
      const atRisk = slots.filter((slot) => !isHarmless(slot));
      const fate = atRisk.every(onlyStalls) ? 'would deliver nothing' : 'would be lost';
      return atRisk.length === 0 ? [] : [`On ${member}, ${slotNames(atRisk.map(({ slot }) => slot))} ${fate}`];
    });
}

/** The reason as part of a sentence about another member: its first clause, or for frequent reasons a shorter text. */
function inShort(reason: Reason, on: string, isOne: boolean): string {
  const code = codeOf(reason);
  if (code === 'not_here') return `${isOne ? 'it is' : 'they are'} not on ${on} yet`;
  if (code === 'unprotected') return `no standby has ${isOne ? 'it' : 'them'}`;
  if (code === 'ahead') return isOne ? `its copy on ${on} is ahead of it` : `their copies on ${on} are ahead of them`;
  return sentenceOf(reason).split('; ')[0] ?? '';
}

function slotNames(names: readonly string[]): string {
  return `${names.length === 1 ? 'slot' : 'slots'} ${shortList(names)}`;
}

function shortList(names: readonly string[]): string {
  return listed(names, 'and', mostNames);
}
