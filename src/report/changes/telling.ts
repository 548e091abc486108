import type { Turn } from '../../agent/plan/plan.ts';
import { lastAliveAtMs } from '../../agent/view/records/outage.ts';
import { noWitness, witnessAfter } from '../../agent/view/records/sightings.ts';
import { attemptKey } from '../../domain/action.ts';
import type { Left } from '../../domain/lead.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Gap } from '../../domain/slot.ts';
import type { Observation } from '../../turn/observation.ts';
import type { AgentEvent } from '../event/event.ts';
import { settledMs } from '../event/loudness.ts';
import { announcementOf, eventsOf, failureEvents } from './action-events.ts';
import { eventsBetween } from './events.ts';
import { problemEvents, type ToldProblems } from './problem-events.ts';
import { type ToldSlots, verdictEvents } from './slot-events.ts';
import { type ToldWaits, waitEvents } from './waits.ts';

/** A turn, and the observation that caused it. */
interface LearntTurn extends Turn {
  readonly learnt: Observation | Left;
}

/**
 * Returns the events of each turn: what begins and what came of it, what is new, and what has lasted long enough to be
 * reported. Has to be called for every turn of one agent, in order.
 */
export function tellTurns(): (turn: LearntTurn) => readonly AgentEvent[] {
  let before: Turn | null = null;
  let problems: ToldProblems = new Map();
  let slots: ToldSlots = new Map();
  let waits: ToldWaits = new Map();
  let failing: ReadonlySet<string> = new Set();
  let losses: ReadonlyMap<string, Lsn | null> = new Map();
  let witness = noWitness;
  return (turn) => {
    const earlier = witness.outage;
    witness = witnessAfter(witness, turn.view);
    // The turn in which a successor serves also ends the outage.
    const outage = witness.outage ?? earlier;
    const leaderAliveAtMs = outage === null ? null : lastAliveAtMs(outage);
    const aboutSlots = verdictEvents(slots, turn.view);
    const aboutProblems = problemEvents(problems, turn);
    const aboutFailures = failureEvents(failing, before?.view ?? null, turn);
    const aboutWaits = waitEvents(waits, turn);
    const events = [
      ...ownEvents(turn.learnt),
      ...eventsBetween(before, turn, leaderAliveAtMs).flatMap((event) => onceForEachLoss(losses, event)),
      ...aboutSlots.events,
      ...aboutFailures,
      ...aboutProblems.events,
      ...aboutWaits.events,
    ];
    losses = new Map([...losses, ...lossesIn(events)]);
    before = turn;
    failing = stillFailing(failing, aboutFailures);
    problems = aboutProblems.told;
    slots = aboutSlots.told;
    waits = aboutWaits.told;
    return events;
  };
}

/**
 * Reports each loss once, although a new leader records it again. When the slot is made again, the end of the loss
 * becomes known, and that is reported too.
 */
function onceForEachLoss(told: ReadonlyMap<string, Lsn | null>, event: AgentEvent): readonly AgentEvent[] {
  if (event.kind !== 'slot_lost') return [event];
  const end = told.get(nameOfLoss(event.gap));
  if (end === undefined) return [event];
  return end === event.gap.to || event.gap.to === null ? [] : [{ ...event, isKnown: true }];
}

function lossesIn(events: readonly AgentEvent[]): readonly (readonly [name: string, end: Lsn | null])[] {
  return events.flatMap((event) =>
    event.kind === 'slot_lost' && !event.isEcho ? [[nameOfLoss(event.gap), event.gap.to] as const] : [],
  );
}

function nameOfLoss({ slot, from }: Gap): string {
  return `${slot} ${from}`;
}

/** The actions whose failures people have been told of. */
function stillFailing(before: ReadonlySet<string>, events: readonly AgentEvent[]): ReadonlySet<string> {
  const now = new Set(before);
  for (const event of events) {
    if (event.kind === 'action_failed' && !event.isEcho && event.ageMs >= settledMs) now.add(attemptKey(event.action));
    if (event.kind === 'action_recovered') now.delete(attemptKey(event.action));
  }
  return now;
}

function ownEvents(learnt: Observation | Left): readonly AgentEvent[] {
  switch (learnt.kind) {
    case 'batch':
      return learnt.parts.flatMap(ownEvents);
    case 'started':
      return announcementOf(learnt.action);
    case 'outcome':
      return eventsOf(learnt.outcome);
    case 'reloaded':
      return [{ kind: 'file_read_again', isTaken: learnt.self !== null }];
    case 'left':
      return [{ kind: 'agent_ended', how: learnt.how, server: learnt.server }];
    default:
      return [];
  }
}
