import { sizeText } from '../../base/size.ts';
import { verdictWords } from '../../domain/check.ts';
import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import { isProved } from '../../domain/loss.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { causeClasses, type ChangeCause } from '../../domain/records.ts';
import { writeMinute } from '../../domain/timestamp.ts';
import { describePromotion } from './explain.ts';
import type { Failover } from './failovers.ts';
import { possibleGaps, unknownSlots } from './unverified.ts';
import { duration, listed } from '../words/said.ts';

const causeWords: Readonly<Record<ChangeCause, string>> = {
  switchover: 'operator (switchover)',
  manual_failover: 'operator (manual failover)',
  shutdown: 'operator (the agent was stopped)',
  server_stopped: 'operator (PostgreSQL was shut down)',
  upgrade: 'operator (major upgrade)',
  server_crash: 'crash of PostgreSQL',
  server_fault: 'crash (PostgreSQL hung, did not start or lost its storage)',
  agent_crash: 'crash or hang of the agent',
  host_lost: 'host lost or unreachable',
  consul_lost: 'Consul lost',
  server_down: 'unknown (PostgreSQL crashed or was stopped)',
  agent_stopped: 'unknown (the agent was not running)',
  unknown: 'unknown',
};

/** `took over from node1`, to follow the leader's name. */
export function changeText({ isPromotion, leader, former, cause, slots }: Failover): string {
  if (!isPromotion) return slots?.gaps.some(isProved) === true ? 'recorded lost changes' : 'recorded a possible gap';
  if (cause === 'upgrade') return 'was upgraded';
  return former === null || former === leader ? 'took over' : `took over from ${former}`;
}

/** `Cause: Consul lost. Without a primary: about 14 s.` */
export function causeText({ cause, downtime }: Failover): string {
  const time =
    downtime === null ? 'unknown' : `${downtime.isLowerBound ? 'at least' : 'about'} ${duration(downtime.ms)}`;
  return `Cause: ${causeWords[cause]}. Time without a primary: ${time}.`;
}

/** When, who and why, without the slots. */
export function headlineOf(failover: Failover): string {
  const atMs = Date.parse(failover.timestamp ?? '');
  const when = Number.isNaN(atMs) ? 'At an unknown time' : writeMinute(atMs);
  const what = `${when}: ${failover.leader ?? 'an unknown member'} ${changeText(failover)}.`;
  return failover.isPromotion ? `${what} ${causeText(failover)}` : what;
}

/** The same, with a summary of the slots. */
export function failoverText(failover: Failover): string {
  return `${headlineOf(failover)}${failover.slots === null ? '' : ` ${describePromotion(failover.slots)}.`}`;
}

/** What a failover did to one logical slot. A slot can have several effects. */
export interface SlotEffect {
  readonly slot: string;
  readonly effect: 'survived' | 'gap' | 'undone' | 'not_ready' | 'unknown';
  /** To follow the slot's name. */
  readonly text: string;
}

/** The worst first. */
export function effectsOf(entry: SlotHistoryEntry): readonly SlotEffect[] {
  const { slots, gaps, undone = [] } = entry;
  const sizeOf = (from: bigint, to: bigint | null): string =>
    to === null || to < from ? 'all changes since its last position' : sizeText(Number(to - from));
  const mayLack = new Set(possibleGaps(entry).map(({ slot }) => slot));
  const harmed = [
    ...gaps.map((gap): SlotEffect => ({
      slot: gap.slot,
      effect: isProved(gap) ? 'gap' : 'unknown',
      text: `${isProved(gap) ? 'lost' : 'may have missed'} ${sizeOf(gap.from, gap.to)}: ${gap.why}`,
    })),
    ...undone.map(({ slot, from, to }): SlotEffect => ({
      ...{ slot, effect: 'undone' },
      text: `delivered ${sizeOf(from, to)} that the new primary lacks${mayLack.has(slot) ? ', and may skip changes' : ''}`,
    })),
  ];
  const named = new Set(harmed.map(({ slot }) => slot));
  const unknown = unknownSlots(entry);
  const others = slots
    .filter(({ slot, type }) => type === 'logical' && !named.has(slot))
    .map(({ slot, verdict }): SlotEffect => {
      if (verdict.kind !== 'ready')
        return { slot, effect: 'not_ready', text: `was ${verdictWords[verdict.kind]}: ${sentenceOf(verdict.reason)}` };
      return unknown.has(slot)
        ? { slot, effect: 'unknown', text: 'survived, but may have delivered changes that the new primary lacks' }
        : { slot, effect: 'survived', text: 'survived' };
    });
  // A promotion that no agent saw has no verdicts.
  const judged = new Set(others.map(({ slot }) => slot));
  const unseen = [...unknown]
    .filter((slot) => !named.has(slot) && !judged.has(slot))
    .map((slot): SlotEffect => ({
      slot,
      effect: 'unknown',
      text: 'may have delivered changes that the new primary lacks',
    }));
  return [
    ...harmed,
    ...unseen,
    ...others.toSorted((a, b) => Number(a.effect === 'survived') - Number(b.effect === 'survived')),
  ];
}

/** Slots with the same effect together, so that a thousand of them take one line. */
export function groupedEffects(
  entry: SlotHistoryEntry,
): readonly (Omit<SlotEffect, 'slot'> & { readonly names: string })[] {
  return [...Map.groupBy(effectsOf(entry), ({ text }) => text).values()].flatMap((group) => {
    const names = listed(group.map(({ slot }) => slot));
    return group.slice(0, 1).map(({ effect, text }) => ({ effect, text, names }));
  });
}

/** For `slotkeeper status --json`. */
export function failoverToJson(failover: Failover): Readonly<Record<string, unknown>> {
  const { timestamp, timeline, leader, former, cause, downtime, slots } = failover;
  return {
    ...{ timestamp, timeline, leader, former_leader: former, cause: causeClasses[cause], detail: cause },
    without_primary_ms: downtime?.ms ?? null,
    ...(downtime?.isLowerBound === true ? { at_least: true } : {}),
    slots: slots === null ? null : effectsOf(slots).map(({ slot, effect }) => ({ slot, effect })),
  };
}
