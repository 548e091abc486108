import type { ClusterKeys, SlotHistoryEntry } from '../domain/cluster.ts';

/** A change of the primary, and what it did to the slots. */
export interface Failover {
  /** The timeline that began with it. */
  readonly timeline: number;
  /** False = the leader did not change, but a consumer lost changes. */
  readonly isPromotion: boolean;
  readonly leader: string | null;
  /** ISO 8601; null = not known. */
  readonly timestamp: string | null;
  /** The reason in PostgreSQL's timeline history; null = it is not there. */
  readonly reason: string | null;
  /** Null = no slotkeeper has recorded it. */
  readonly slots: SlotHistoryEntry | null;
}

const most = 8;

/** The last ones, newest first, from both histories. */
export function failoversOf({ history, slotHistory }: ClusterKeys): readonly Failover[] {
  const entries = (slotHistory?.value ?? []).filter(({ drops }) => drops === undefined);
  const recorded = entries.map((slots): Failover => {
    // Every timeline except the first begins with a promotion.
    const isPromotion = slots.timeline > 1 && slots === entries.find((entry) => entry.timeline === slots.timeline);
    const ended = history?.value?.find(({ timeline }) => timeline === slots.timeline - 1);
    const { timeline, leader, timestamp } = slots;
    return { timeline, isPromotion, leader, timestamp, reason: ended?.reason ?? null, slots };
  });
  const known = new Set(recorded.map(({ timeline }) => timeline));
  const others = (history?.value ?? [])
    .filter(({ timeline }) => !known.has(timeline + 1))
    .map(({ timeline, newLeader, timestamp, reason }): Failover => ({
      ...{ timeline: timeline + 1, isPromotion: true, leader: newLeader, timestamp, reason, slots: null },
    }));
  const all = [...recorded, ...others].sort(
    (a, b) => b.timeline - a.timeline || ((b.timestamp ?? '') < (a.timestamp ?? '') ? -1 : 1),
  );
  return all.slice(0, most);
}

/** Who led before it; null = not known. */
export function leaderBefore({ timeline }: Failover, all: readonly Failover[]): string | null {
  return all.find((other) => other.timeline < timeline)?.leader ?? null;
}
