import { equal } from '../../base/equal.ts';
import { currentStatus } from '../../cluster/members.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Slot } from '../../domain/slot.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import { findSlot, type FollowedSlot } from '../../turn/select.ts';
import type { SlotMemory, View } from '../../turn/view.ts';
import { type Protection, protectionOf } from './chain.ts';
import { consumedTo } from './consumed.ts';

export const unknownSlot: SlotMemory = {
  protectedFrom: null,
  protectedSinceLsn: null,
  aheadSinceMs: null,
  consumedTo: null,
  reader: null,
  lastAdvance: null,
};

/** How long the agent waits for a consumer to move on by itself, before it does more. */
export const consumerTimeoutMs = 10_000;

/** Whether the slot's consumer has stood still for `consumerTimeoutMs`. */
export function isConsumerIdle({ memory, nowMs }: Pick<View, 'memory' | 'nowMs'>, slot: string): boolean {
  return nowMs - (memory.consumers.get(slot)?.movedAtMs ?? nowMs) >= consumerTimeoutMs;
}

/** Updates what is remembered of the slots on this standby. The map is copied only if something has changed. */
export function slotMemoriesAfter(
  view: View,
  look: ServerLook,
  followed: readonly FollowedSlot[],
  isOtherPrimary: boolean,
): ReadonlyMap<string, SlotMemory> {
  const before = view.memory.slots;
  let changed: Map<string, SlotMemory> | null = null;
  for (const slot of followed) {
    const local = findSlot(look, slot.name);
    if (local === undefined) continue;
    const known = before.get(slot.name);
    const now = memoryOf(view, look, { followed: slot, local, before: known ?? unknownSlot }, isOtherPrimary);
    if (!equal(known, now)) (changed ??= new Map(before)).set(slot.name, now);
  }
  for (const name of before.keys()) if (findSlot(look, name) === undefined) (changed ??= new Map(before)).delete(name);
  return changed ?? before;
}

interface KnownSlot {
  readonly followed: FollowedSlot;
  readonly local: Slot;
  readonly before: SlotMemory;
}

function memoryOf(
  view: View,
  look: ServerLook,
  { followed, local, before }: KnownSlot,
  isOtherPrimary: boolean,
): SlotMemory {
  if (local.type !== 'logical' || local.catalogXmin === null)
    return { ...before, protectedFrom: null, protectedSinceLsn: null, aheadSinceMs: null };
  const ahead = local.confirmedFlushLsn !== null && local.confirmedFlushLsn > followed.position;
  const marked = isOtherPrimary ? null : before.protectedFrom;
  const protection = protectionOf(view, local.catalogXmin);
  const doubtedAtMs = marked === null ? undefined : doubtOf(view, protection, before, local.catalogXmin);
  const protectedFrom =
    doubtedAtMs === undefined ? protectedFromOf(protection, marked, followed, local.catalogXmin) : marked;
  const isKept = !isOtherPrimary && before.protectedFrom !== null;
  const sinceLsn = isKept ? before.protectedSinceLsn : (currentStatus(view.consul.keys)?.optime ?? null);
  const reader = readerOf(view, look, followed.name, ahead);
  // No spread here: this runs for every slot in every turn, and a literal is several times cheaper.
  return {
    lastAdvance: before.lastAdvance,
    // Without Consul the published position stands still, and PostgreSQL's own synchronization passes it.
    aheadSinceMs: ahead && view.consul.contact.kind === 'good' ? (before.aheadSinceMs ?? view.nowMs) : null,
    consumedTo: consumedTo(view, look, local, followed.position, before, reader),
    reader,
    protectedFrom,
    protectedSinceLsn: protectedFrom === null ? null : sinceLsn,
    protectedXmin: protectedFrom === null ? undefined : local.catalogXmin,
    doubtedAtMs,
  };
}

/** PostgreSQL 16+: a consumer with an outdated address keeps reading on the former primary, without noticing. */
function readerOf(view: View, look: ServerLook, slot: string, isAhead: boolean): SlotMemory['reader'] {
  const before = view.memory.slots.get(slot)?.reader ?? null;
  const isThere = look.replication.some(({ slotName }) => slotName === slot);
  if (isThere) return before?.isThere === true ? before : { sinceMs: view.nowMs, isThere };
  return before !== null && isAhead ? { ...before, isThere } : null;
}

/**
 * A link follows the copies below it. PostgreSQL moves a synchronized copy without the agent, so the link's report can show that
 * before a look does. Such a report ends the protection only if a later look finds the copy still behind.
 */
function doubtOf(
  { local, nowMs }: View,
  protection: Protection,
  before: SlotMemory,
  catalogXmin: Xid,
): number | undefined {
  const isOvertaken = protection.kind === 'unprotected' && protection.why.code === 'link_protects_less';
  if (!isOvertaken || before.protectedXmin !== catalogXmin) return undefined;
  const sinceMs = before.doubtedAtMs ?? nowMs;
  return (local.lookedAtMs ?? Infinity) < sinceMs ? sinceMs : undefined;
}

/** Whether only a new look can tell if a copy is still protected. */
export function isProtectionInDoubt({ local, memory }: View): boolean {
  const lookedAtMs = local.lookedAtMs ?? Infinity;
  return [...memory.slots.values()].some(({ doubtedAtMs }) => doubtedAtMs !== undefined && lookedAtMs < doubtedAtMs);
}

/** The mark that the slot's own catalog_xmin must reach; null = some link does not protect the rows that the slot needs now. */
function protectedFromOf(
  protection: Protection,
  before: Xid | null,
  followed: FollowedSlot,
  catalogXmin: Xid,
): Xid | null {
  if (protection.kind === 'unprotected') return null;
  const mark = before ?? (protection.confirmed ? followed.report.catalogXmin : null);
  // Once the slot has passed the mark, its own catalog_xmin is protected and replaces the mark.
  return mark !== null && xidPrecedes(mark, catalogXmin) ? catalogXmin : mark;
}
