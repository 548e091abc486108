import { listed } from '../base/listed.ts';
import { onceForEach } from '../base/once.ts';
import { printable } from '../base/printable.ts';
import { sizeText } from '../base/size.ts';
import { isHarmless, type Outlook, type SlotOutlook, type StandbyOutlook, type Writing } from '../cluster/outlook.ts';
import { codeOf, sentenceOf, type Reason } from '../domain/reason.ts';

/**
 * The outlook in one sentence, the same in every report. For example: `If the primary (node1) died now: node2 takes over in about
 * a second (30 s if its host is gone); 7 of 8 slots go on.`
 */
export const sayOutlook = onceForEach((outlook: Outlook): string => {
  const { split, writing, leader } = outlook;
  if (split !== null)
    return printable(
      `${listed(split.primaries)} are primaries at the same time, and what clients write to one the others never get; do: ${split.fix}.`,
    );
  const { failsafeLeader } = outlook;
  if (failsafeLeader !== undefined)
    return printable(
      `${failsafeLeader} cannot reach Consul and remains the primary in failsafe mode. ${writingWords.agreement(failsafeLeader)}.`,
    );
  const parts = [whoIn(outlook), ...silenceIn(outlook), ...slotsIn(outlook), ...othersIn(outlook)];
  const writes = writing === null ? '' : ` ${writingWords[writing](leader ?? 'the primary')}.`;
  return printable(`${whenIn(outlook)}: ${parts.join('; ')}.${writes}`);
});

/** People's first question while Consul is down: whether clients can write. */
const writingWords: Readonly<Record<Writing, (primary: string) => string>> = {
  free: (primary) => `Clients can still write: ${primary} needs no Consul for that`,
  patroni: (primary) => `Clients can write as long as Patroni lets ${primary} go on`,
  lease: (primary) => `Clients can write for some seconds more, then ${primary} stops unless Consul answers`,
  agreement: (primary) => `Clients can write as long as all other members answer ${primary}`,
  over: (primary) => `Clients can not write: ${primary} has stopped, since its lease is over`,
  primary: (primary) => `Clients can write only while ${primary} itself reaches Consul`,
};

function whenIn({ leader, isStandbyCluster, reason, isWritable }: Outlook): string {
  const role = isStandbyCluster ? 'standby leader' : 'primary';
  if (leader !== null) return `If the ${role} (${leader}) died now`;
  if (reason?.code === 'consul_silent') return `If the ${role} died now`;
  return `Nobody leads now${isWritable ? '' : ', and clients can not write'}`;
}

function whoIn({ leader, promotes, successor, orElse, reason, lacks, ...times }: Outlook): string {
  if (successor === null) {
    const fix = reason?.code === 'paused' ? '; do: `slotkeeper resume`' : '';
    const why = reason === null ? '' : `, because ${sentenceOf(reason)}`;
    if (promotes === 'slotkeeper') return `nobody takes over${why}${fix}`;
    return reason?.code === 'consul_silent' ? `nobody knows what comes then${why}` : `no standby can be promoted${why}`;
  }
  const without = lacks === null ? '' : `, without the last ${sizeText(lacks)} that were written`;
  if (promotes === 'others') return `${successor} is the best standby to promote${without}`;
  const others = orElse.length === 0 ? '' : `, or ${listed(orElse, 'or')} if that has more by then,`;
  if (times.replay !== undefined)
    return `${successor}${others} takes over after replaying its WAL (replay is ${times.replay} on ${successor})${without}`;
  if (leader === null) return `${successor}${others} is about to take over`;
  const { takesOverMs, afterHostLossMs } = times;
  const hostLoss = afterHostLossMs === null ? '' : ` (${seconds(afterHostLossMs)} if the host is gone)`;
  return `${successor}${others} takes over in about ${seconds(takesOverMs ?? 0)}${hostLoss}${without}`;
}

function silenceIn({ silent }: Outlook): readonly string[] {
  return silent.length === 0
    ? []
    : [`${listed(silent)} ${silent.length === 1 ? 'has' : 'have'} stopped confirming WAL`];
}

function seconds(ms: number): string {
  return ms <= 1_000 ? 'a second' : `${Math.round(ms / 1_000)} s`;
}

function slotsIn({ successor, orElse, reason, slots, slotsUnknown, unreadySlots }: Outlook): readonly string[] {
  if (unreadySlots !== null)
    return [unreadySlots === 0 ? 'every slot is ready there' : `${unreadySlots} of its slots are not ready`];
  if (slotsUnknown !== null)
    return slotsUnknown.code === reason?.code ? [] : [`nothing is known of the slots: ${sentenceOf(slotsUnknown)}`];
  if (successor === null) return [];
  if (slots.length === 0) return ['there is no logical slot to lose'];
  const goOn = slots.filter(isHarmless).length;
  const summary =
    goOn === 0
      ? 'no slot goes on'
      : goOn < slots.length
        ? `${goOn} of ${slots.length} slots ${goOn === 1 ? 'goes' : 'go'} on`
        : goOn === 1
          ? `its slot ${slots[0]?.slot ?? ''} goes on`
          : `${goOn === 2 ? 'both' : `all ${goOn}`} slots go on`;
  const groups = grouped(slots.filter(({ outcome }) => outcome !== 'goes_on'));
  const said = groups.slice(0, mostGroups).map((group) => groupInWords(group, orElse.length > 0));
  const left = groups.slice(mostGroups).flat().length;
  return [summary, ...said, ...(left === 0 ? [] : [`and ${left} more: slotkeeper status`])];
}

const mostGroups = 2;
const mostNames = 3;

/** Slots with the same outcome for the same reason and with the same fix, the worst first. */
function grouped(slots: readonly SlotOutlook[]): readonly (readonly SlotOutlook[])[] {
  const groups = new Map<string, SlotOutlook[]>();
  for (const found of slots) {
    const { outcome, on, reason } = found;
    const key = [outcome, on, reason === null ? '' : codeOf(reason), found.fix ?? ''].join(' ');
    groups.set(key, [...(groups.get(key) ?? []), found]);
  }
  const order = ['lost', 'gap', 'repeats'];
  return [...groups.values()].sort(
    ([a], [b]) => order.indexOf(a?.outcome ?? 'repeats') - order.indexOf(b?.outcome ?? 'repeats'),
  );
}

function groupInWords(group: readonly SlotOutlook[], namesMember: boolean): string {
  const [first] = group;
  if (first === undefined) return '';
  const names = group.map(({ slot }) => slot);
  const where = namesMember ? ` on ${first.on}` : '';
  const fate = {
    goes_on: 'would go on',
    repeats: 'would get much again',
    gap: 'might miss changes',
    lost: names.length === 1 ? 'would lose its place' : 'would lose their places',
  }[first.outcome];
  const why = first.reason === null ? '' : `, because ${inShort(first.reason, first.on, names.length === 1)}`;
  return `${shortList(names)} ${fate}${where}${why}${first.fix === null ? '' : `; do: ${first.fix}`}`;
}

/** If something else promotes, any standby may become the primary. */
function othersIn({ promotes, successor, standbys, slotsUnknown }: Outlook): readonly string[] {
  if (promotes === 'slotkeeper' || slotsUnknown !== null) return [];
  return standbys
    .filter(({ member, unfit }) => unfit === null && member !== successor)
    .flatMap(({ member, slots }: StandbyOutlook) => {
      const lost = slots.filter((slot) => !isHarmless(slot)).map(({ slot }) => slot);
      return lost.length === 0 ? [] : [`on ${member} ${shortList(lost)} would be lost`];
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

function shortList(names: readonly string[]): string {
  return listed(names, 'and', mostNames);
}
