import { currentStatus } from '../../cluster/members.ts';
import type { SlotCell, TableSlot } from '../../cluster/slot-table.ts';
import { saidVerdict } from '../../domain/check.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../domain/cluster.ts';
import type { Unverified } from '../../domain/former-primary.ts';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import type { FormerSite } from '../../domain/remote-slots.ts';
import type { Gap, Undone, Verdict } from '../../domain/slot.ts';
import { drillToJson } from './drills.ts';
import { describeGate, describePromotion, type TemplateRow } from './explain.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';
import { describeDrop } from './slot-drops.ts';

/** Slots as JSON, for `GET /slots` and `slotkeeper slots --json`. Positions are given as PostgreSQL prints them, and in bytes. */
type JsonFields = Readonly<Record<string, unknown>>;

/** A member on which the slot's state is unknown is left out. */
export function slotToJson(
  keys: ClusterKeys,
  { slot, type, position, cells }: TableSlot,
  nowWallMs: number,
): JsonFields {
  const described = currentStatus(keys)?.extras?.logical.get(slot);
  return {
    slot,
    type: type ?? 'logical',
    ...(described === undefined ? {} : { database: described.database, plugin: described.plugin }),
    ...positionToJson(position),
    members: cells.toSorted((a, b) => (a.member < b.member ? -1 : 1)).flatMap((cell) => cellToJson(cell, nowWallMs)),
  };
}

function cellToJson({ member, found, lagBytes }: SlotCell, nowWallMs: number): readonly JsonFields[] {
  if (found === null) return [];
  const { type, verdict, position, method, drill } = found;
  return [
    {
      member,
      ...verdictToJson(verdict),
      ...(method === undefined ? {} : { method }),
      ...positionToJson(position),
      lag_bytes: type === 'logical' ? lagBytes : null,
      ...(drill === undefined ? {} : { drill: drillToJson(drill, nowWallMs) }),
    },
  ];
}

function verdictToJson(verdict: Verdict): JsonFields {
  const { kind, ...why } = saidVerdict(verdict);
  return { verdict: kind, ...why };
}

function positionToJson(position: Lsn | null): JsonFields {
  return position === null
    ? { position: null, position_bytes: null }
    : { position: formatLsn(position), position_bytes: Number(position) };
}

function bytesToJson(bytes: bigint | null): number | null {
  return bytes === null ? null : Number(bytes);
}

export function templateToJson({ member, database, position, lagBytes }: TemplateRow): JsonFields {
  return { member, database, ...positionToJson(position), lag_bytes: bytesToJson(lagBytes) };
}

/** Null = there is no gate, or nothing is known about it: `summary` says which. */
export function gateToJson(keys: ClusterKeys): JsonFields {
  const gate = currentStatus(keys)?.extras?.gate ?? null;
  return {
    enforced_by: gate?.enforcedBy ?? null,
    waited_for: gate?.slots ?? [],
    left_out: [...(gate?.leftOut ?? [])].map(([slot, why]) => ({ slot, why })),
    summary: describeGate(keys),
  };
}

export function lostToJson(keys: ClusterKeys): readonly JsonFields[] {
  return [...(keys.status?.value?.extras?.lost ?? [])].map(([slot, { from, why, atWallMs }]) => ({
    ...gapToJson({ slot, from, to: null, why }),
    at: isoTime(atWallMs),
  }));
}

/** Null = outside of the range of a Date, because anybody may have written the key. */
function isoTime(wallMs: number): string | null {
  const date = new Date(wallMs);
  return Number.isNaN(date.getTime()) ? null : date.toISOString();
}

/** What each promotion did to the slots: the key `slot_history`, oldest first. */
export function historyToJson(entries: readonly SlotHistoryEntry[]): readonly JsonFields[] {
  return entries.map((entry) => ({
    timeline: entry.timeline,
    leader: entry.leader,
    timestamp: entry.timestamp,
    summary: entry.drops?.map(describeDrop).join('; ') ?? describePromotion(entry),
    slots: entry.slots.map(({ slot, type, verdict, position, method }) => ({
      slot,
      type,
      ...verdictToJson(verdict),
      ...(method === undefined ? {} : { method }),
      ...positionToJson(position),
    })),
    gaps: entry.gaps.map(gapToJson),
    ...(entry.lossId === undefined ? {} : { loss_id: entry.lossId, acknowledged: entry.isAcknowledged === true }),
    ...(entry.drops === undefined ? {} : { drops: entry.drops.map(dropToJson) }),
    ...(entry.undone === undefined ? {} : { undone: entry.undone.map(undoneToJson) }),
    ...(entry.unverified === undefined ? {} : { unverified: unverifiedToJson(entry.unverified) }),
    ...(entry.writableFrom === undefined ? {} : { writable_from: formatLsn(entry.writableFrom) }),
    ...(entry.resumed === undefined ? {} : { resumed: entry.resumed }),
    ...(entry.formerSite === undefined ? {} : { former_site: formerSiteToJson(entry.formerSite) }),
  }));
}

function unverifiedToJson({ timeline, slots, end }: Unverified): JsonFields {
  return { timeline, slots, end: end === undefined ? null : formatLsn(end) };
}

function formerSiteToJson({ reached, end, heardAt }: FormerSite): JsonFields {
  return { reached: reached === null ? null : formatLsn(reached), end: formatLsn(end), heard_at: heardAt };
}

function dropToJson({ slot, type, state, from, to, why }: SlotDrop): JsonFields {
  return {
    slot,
    type,
    state,
    from: from === null ? null : formatLsn(from),
    to: to === null ? null : formatLsn(to),
    why,
  };
}

function undoneToJson({ slot, from, to }: Undone): JsonFields {
  return { slot, from: formatLsn(from), to: formatLsn(to), bytes: Number(to - from) };
}

function gapToJson({ slot, from, to, why, isGuess, isUnproved }: Gap): JsonFields {
  return {
    slot,
    from: formatLsn(from),
    to: to === null ? null : formatLsn(to),
    bytes: to === null || to < from ? null : Number(to - from),
    why,
    ...(isGuess === true ? { guess: true } : {}),
    ...(isUnproved === true ? { unproved: true } : {}),
  };
}
