import { listed } from '../../base/listed.ts';
import { sizeText } from '../../base/size.ts';
import { configIn } from '../../cluster/config.ts';
import { serversIn } from '../../cluster/known-servers.ts';
import { currentStatus, downstreamOf, promotesItself } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { outlookOf } from '../../cluster/outlook.ts';
import { isHarmless } from '../../cluster/slot-outlook.ts';
import { isRebuilding } from '../../cluster/rebuilding-members.ts';
import { promotedIn, splitIn } from '../../cluster/split.ts';
import { isListedByHand, standbysUnder, synchronyIn, syncLeaderIn } from '../../cluster/sync.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { sentenceOf } from '../../domain/reason.ts';
import type { View } from '../../turn/view.ts';

/** Whether a server may be restarted now: without a cost, at the stated cost, or not. */
export interface RestartAdvice {
  readonly may: 'yes' | 'at_a_cost' | 'no';
  /** Null = nothing depends on this server now. */
  readonly why: string | null;
}

/** The same, but never while Consul does not answer: failsafe mode may then need every member. */
export function restartAdviceNow({ keys, contact }: View['consul'], name: string): RestartAdvice {
  return keys === null || contact.kind !== 'good'
    ? { may: 'no', why: 'Consul does not answer' }
    : restartAdvice(keys, name);
}

/** What a restart of that member would cost. It uses the agents' own outlook: what would happen if the primary died meanwhile. */
export function restartAdvice(keys: ClusterKeys, name: string): RestartAdvice {
  const leader = leaderName(keys);
  if (splitIn(keys) !== null) return { may: 'no', why: 'there are several primaries' };
  if (leader === null) return { may: 'no', why: 'there is no leader' };
  if (promotedIn(keys) !== null) return { may: 'no', why: 'a failover is in progress' };
  if (isRebuilding(keys.members.get(name))) return { may: 'no', why: 'its data is being copied' };
  if (leader === name) {
    const { successor, reason } = outlookOf(keys);
    const isAlone = successor === null && reason?.code !== 'paused';
    return isAlone
      ? { may: 'at_a_cost', why: 'it is the leader and no standby can take over, so writes stop meanwhile' }
      : { may: 'no', why: 'it is the leader; switch over first' };
  }
  if (mayStartAsPrimary(keys, name)) return { may: 'no', why: 'it may start as a second primary' };
  const busy = whoRestarts(keys, name);
  if (busy !== null) return { may: 'no', why: `${busy} is restarting now` };
  const costs = [...commitsWait(keys, name), ...failoverCosts(keys, name), ...othersWait(keys, name)];
  return costs.length === 0 ? { may: 'yes', why: null } : { may: 'at_a_cost', why: costs.join('; ') };
}

const words = { yes: 'safe now', at_a_cost: 'possible, but', no: 'not now:' };

/** The advice in words, e.g. `possible, but no standby can take over meanwhile`. */
export function sayRestart({ may, why }: RestartAdvice): string {
  return why === null ? words[may] : `${words[may]} ${why}`;
}

/** A managing agent starts its server as a standby. Any other server starts as its data says. */
function mayStartAsPrimary(keys: ClusterKeys, name: string): boolean {
  return !promotesItself(keys) && serversIn(keys).some((server) => server.name === name && server.role !== 'standby');
}

function whoRestarts({ restartTurn, members }: ClusterKeys, name: string): string | null {
  const turn = restartTurn?.session == null ? null : restartTurn.value;
  if (turn !== null && turn !== name) return turn;
  const down = [...members].find(
    ([other, { session, value }]) =>
      other !== name && session !== null && ['restarting', 'starting', 'stopping'].includes(value?.state ?? ''),
  );
  return down?.[0] ?? null;
}

function commitsWait(keys: ClusterKeys, name: string): readonly string[] {
  const lead = configIn(keys)?.lead;
  const standbys = standbysUnder(keys, syncLeaderIn(keys));
  if (lead?.synchronousMode === false || !standbys.includes(name))
    return isListedByHand(keys, name) ? ['commits may wait until it is back'] : [];
  if (synchronyIn(keys).kind === 'quorum') return [];
  if (lead === undefined) return ['commits may wait until it is back'];
  return [
    lead.synchronousModeStrict && standbys.length === 1 ? 'commits block meanwhile' : 'commits wait for a moment',
  ];
}

function failoverCosts(keys: ClusterKeys, name: string): readonly string[] {
  const now = outlookOf(keys);
  const without = outlookOf({ ...keys, members: new Map([...keys.members].filter(([other]) => other !== name)) });
  if (now.successor === null) return now.reason?.code === 'paused' ? [] : ['no standby can take over even now'];
  if (without.successor === null) {
    const why = without.reason?.code === 'none_ready' ? `: ${sentenceOf(without.reason)}` : '';
    return [`no standby can take over meanwhile${why}`];
  }
  const data = without.lacks === null || now.lacks !== null ? [] : [`the last ${sizeText(without.lacks)} of WAL`];
  const atRisk = new Set(now.slots.filter((slot) => !isHarmless(slot)).map(({ slot }) => slot));
  const further = without.slots.filter((slot) => !isHarmless(slot) && !atRisk.has(slot.slot)).map(({ slot }) => slot);
  const costs = [...data, ...(further.length === 0 ? [] : [listed(further, 'and', 3)])];
  return costs.length === 0 ? [] : [`a failover meanwhile would lose ${costs.join(', and ')}`];
}

function othersWait(keys: ClusterKeys, name: string): readonly string[] {
  const below = downstreamOf(keys, name);
  const gate = currentStatus(keys)?.extras?.gate ?? null;
  const isAwaited = gate?.enforcedBy != null && gate.slots.includes(memberSlotIn(keys, name));
  const graceSeconds = configIn(keys)?.failoverSlots.standbySlotsGraceSeconds;
  const howLong =
    graceSeconds === undefined
      ? 'for an unknown time'
      : graceSeconds < 0
        ? 'until it is back'
        : `for up to ${graceSeconds} s`;
  return [
    ...(below.length === 0 ? [] : [`${listed(below)} ${below.length === 1 ? 'receives' : 'receive'} no WAL meanwhile`]),
    ...(isAwaited ? [`consumers wait for it ${howLong}`] : []),
  ];
}
