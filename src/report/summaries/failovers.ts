import { withEachLossOnce } from '../../cluster/each-loss-once.ts';
import { clusterBeganAt } from '../../cluster/upgrades.ts';
import type { ClusterKeys, HistoryEntry, SlotHistoryEntry } from '../../domain/cluster.ts';
import type { ChangeCause, Downtime, Tenure } from '../../domain/records.ts';

/** A change of the primary: why it happened, and what it did to clients and slots. */
export interface Failover {
  /** The timeline that began with it. Timelines repeat after a major upgrade. */
  readonly timeline: number;
  /** False = the leader did not change, but a consumer lost changes. */
  readonly isPromotion: boolean;
  readonly leader: string | null;
  /** The previous leader; null = not known. */
  readonly former: string | null;
  /** ISO 8601; null = not known. */
  readonly timestamp: string | null;
  readonly cause: ChangeCause;
  /** Null = not known. */
  readonly downtime: Downtime | null;
  /** Null = no slotkeeper has recorded it. */
  readonly slots: SlotHistoryEntry | null;
}

/** `atMs` orders them, and is an estimate where the time is not known. */
type Dated = Failover & { readonly atMs: number };

/** Records of one promotion are written within this time of each other. */
const sameEventMs = 600_000;

const unexplained = { former: null, cause: 'unknown', downtime: null } as const;

/** All that the three histories have, newest first. Records are matched by time as well, because timelines repeat. */
export function failoversOf(keys: ClusterKeys): readonly Failover[] {
  const recorded = fromSlotHistory(withEachLossOnce(keys.slotHistory?.value ?? []));
  const known = [...recorded, ...fromHistory(keys.history?.value ?? [], recorded, clusterBeganAt(keys))];
  const all = withTenures(known, keys.leaderHistory?.value ?? []);
  let former: string | null = null;
  return all
    .toSorted((a, b) => (a.atMs === b.atMs ? a.timeline - b.timeline : a.atMs - b.atMs))
    .map((failover): Failover => {
      const named = { ...failover, former: failover.former ?? former };
      former = failover.leader;
      return named;
    })
    .reverse();
}

function fromSlotHistory(all: readonly SlotHistoryEntry[]): readonly Dated[] {
  const entries = all.filter(({ drops }) => drops === undefined);
  return entries.map((slots, at): Dated => {
    const { timeline, leader, timestamp } = slots;
    // Every timeline except the first begins with a promotion. A later entry on that timeline has gaps and nothing else.
    const isLossOnly = slots.gaps.length > 0 && slots.slots.length === 0 && slots.writableFrom === undefined;
    const isSequel = entries[at - 1]?.timeline === timeline && entries[at - 1]?.leader === leader;
    const isPromotion = timeline > 1 && !(isLossOnly && isSequel);
    return { ...unexplained, timeline, isPromotion, leader, timestamp, slots, atMs: timeOf(timestamp) ?? 0 };
  });
}

/** The promotions that only the key `history` has. That key describes the present cluster, which began at `beganAtMs`. */
function fromHistory(lines: readonly HistoryEntry[], recorded: readonly Dated[], beganAtMs: number): readonly Dated[] {
  const dated: Dated[] = [];
  let nextAtMs = Infinity;
  for (const { timeline: ended, newLeader, timestamp } of lines.toReversed()) {
    const atMs = timeOf(timestamp);
    const same = recorded.findLast(
      (other) =>
        other.isPromotion &&
        other.timeline === ended + 1 &&
        (newLeader ?? other.leader) === other.leader &&
        (atMs === null ? other.atMs >= beganAtMs : Math.abs(other.atMs - atMs) <= sameEventMs),
    );
    nextAtMs = same?.atMs ?? atMs ?? nextAtMs;
    if (same !== undefined) continue;
    const promotion = { timeline: ended + 1, isPromotion: true, leader: newLeader, timestamp, slots: null };
    dated.push({ ...unexplained, ...promotion, atMs: nextAtMs });
  }
  return dated;
}

/** Each tenure explains the nearest promotion of its leader and timeline, or is a change of its own. */
function withTenures(known: readonly Dated[], tenures: readonly Tenure[]): readonly Dated[] {
  const all = [...known];
  for (const [index, tenure] of tenures.entries()) {
    const { leader, timeline, sinceWallMs, downtime } = tenure;
    const previous = tenures[index - 1];
    const why = { former: tenure.from, cause: causeOf(tenure, previous), downtime };
    const distance = ({ timestamp, atMs }: Dated): number => (timestamp === null ? 0 : Math.abs(atMs - sinceWallMs));
    const [same] = known
      .filter((other) => other.isPromotion && other.timeline === timeline && (other.leader ?? leader) === leader)
      // An agent that was started after the promotion records its tenure late.
      .filter((other) => distance(other) <= sameEventMs || (tenure.from === null && other.atMs < sinceWallMs))
      .sort((a, b) => distance(a) - distance(b));
    const timestamp = new Date(sinceWallMs).toISOString();
    if (same !== undefined) all[known.indexOf(same)] = { ...same, ...why, leader };
    else if (previous !== undefined || tenure.from !== null)
      all.push({ ...why, timeline, isPromotion: true, leader, timestamp, slots: null, atMs: sinceWallMs });
  }
  return all;
}

/** The previous leader's own account counts only if nobody led in between. */
function causeOf(tenure: Tenure, previous: Tenure | undefined): ChangeCause {
  if (previous === undefined) return tenure.cause;
  if (previous.systemIdentifier !== tenure.systemIdentifier)
    return tenure.major > previous.major ? 'upgrade' : 'unknown';
  const isNext = tenure.from === null ? previous.timeline + 1 === tenure.timeline : tenure.from === previous.leader;
  return (isNext ? previous.endedBy : null) ?? tenure.cause;
}

function timeOf(timestamp: string | null): number | null {
  const atMs = Date.parse(timestamp ?? '');
  return Number.isNaN(atMs) ? null : atMs;
}
