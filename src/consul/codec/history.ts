import type { HistoryEntry, SlotHistoryEntry } from '../../domain/cluster.ts';
import { awaitsAcknowledgement, foldedLosses } from '../../domain/loss.ts';
import { latestWallMs } from '../../domain/slot-drop.ts';
import type { Gap, SlotVerdict, Undone } from '../../domain/slot.ts';
import { stamped } from '../../domain/stored-format.ts';
import { readUnverified, slotNames, unverifiedToJson } from './former-primary.ts';
import { packedText, unpacked } from './packed.ts';
import {
  arrayField,
  countField,
  describe,
  fieldOf,
  isArray,
  isObject,
  lsnField,
  objectField,
  parseJson,
  readLsn,
  textField,
  timelineField,
  type Complain,
  type Json,
  type JsonObject,
} from './reading.ts';
import { dropToJson, readDrop } from './slot-drops.ts';
import { isSlotName, readSlotVerdict, slotVerdictToJson } from './slot-reports.ts';
import { lsnToJson, optionalLsnToJson } from './writing.ts';

const maxEntries = 100;
const maxBytes = 256 * 1024;
/** The room for unacknowledged losses that no longer fit into those limits. */
const maxOlderLossBytes = 64 * 1024;
/** A larger entry may be compressed, so that one promotion with many slots does not displace all older records. */
const maxPlainEntryBytes = 64 * 1024;
/** Every agent decodes the whole key, so a compressed entry counts at least this much for each slot in it. */
const leastBytesPerItem = 16;

/** The key `history`: `[[timeline, lsn, reason, timestamp?, new leader?], …]`. Lines that cannot be read are left out. */
export function decodeHistory(raw: string, complain: Complain): readonly HistoryEntry[] | null {
  const value = parseJson(raw, complain, 'an array of [timeline, position, reason, …]');
  return readEntries(value, complain, readHistoryLine);
}

export function encodeHistory(history: readonly HistoryEntry[]): string {
  return JSON.stringify(
    history.map(({ timeline, lsn, reason, timestamp, newLeader }) => {
      const line = [timeline, lsnToJson(lsn), reason];
      // As in Patroni, a line contains only the fields that are known.
      if (newLeader !== null) return [...line, timestamp, newLeader];
      return timestamp === null ? line : [...line, timestamp];
    }),
  );
}

/** The key `slot_history`: what each promotion did to the slots. Entries that cannot be read are left out. */
export function decodeSlotHistory(raw: string, complain: Complain): readonly SlotHistoryEntry[] | null {
  const value = parseJson(raw, complain, 'an array of promotions');
  return readEntries(value, complain, (entry, place) =>
    readPromotion(unpacked(entry, complain) ?? null, place, complain),
  );
}

/**
 * Writes what `boundSlotHistory` leaves of the entries. Older agents cannot read compressed fields, and drop them when they
 * rewrite the key. So the newest entries stay uncompressed as long as there is room.
 */
export function encodeSlotHistory(slotHistory: readonly SlotHistoryEntry[]): string {
  const entries = boundSlotHistory(slotHistory).map((entry) => ({ entry, text: promotionText(entry) }));
  let spareBytes = entries.reduce((left, { text }) => left - Buffer.byteLength(text) - 1, maxBytes - 1);
  const texts = entries.toReversed().map(({ entry, text }) => {
    const plain = promotionText(entry, Infinity);
    spareBytes -= Buffer.byteLength(plain) - Buffer.byteLength(text);
    return spareBytes >= 0 ? plain : text;
  });
  return `[${texts.reverse().join(',')}]`;
}

/**
 * The entries that fit into the key: the newest ones, and every older one with an unacknowledged loss. Those have room of their
 * own, because the leader needs its newest records too.
 */
export function boundSlotHistory(slotHistory: readonly SlotHistoryEntry[]): readonly SlotHistoryEntry[] {
  const newest = newestEntries(slotHistory);
  const older = slotHistory.filter((entry) => awaitsAcknowledgement(entry) && !newest.includes(entry));
  const bytes = older.reduce((sum, entry) => sum + storedBytes(entry), 0);
  return [...(bytes <= maxOlderLossBytes ? older : foldedLosses(older)), ...newest];
}

/**
 * At most 100 entries and 256 KiB of JSON, half of what Consul takes, so that `slot_history` never makes the transaction that
 * records a promotion fail. The newest entry always stays.
 */
function newestEntries(slotHistory: readonly SlotHistoryEntry[]): readonly SlotHistoryEntry[] {
  const newest = withoutSurplusDrops(slotHistory).slice(-maxEntries);
  let bytes = 2;
  let kept = 0;
  for (const entry of newest.toReversed()) {
    bytes += storedBytes(entry);
    if (kept > 0 && bytes > maxBytes) break;
    kept += 1;
  }
  return newest.slice(newest.length - kept);
}

function storedBytes(entry: SlotHistoryEntry): number {
  const items = entry.slots.length + entry.gaps.length + (entry.drops?.length ?? 0);
  return Math.max(Buffer.byteLength(promotionText(entry)) + 1, items * leastBytesPerItem);
}

/** In a full history, drops take at most half of the entries, so that short-lived slots do not displace the gap records. */
function withoutSurplusDrops(entries: readonly SlotHistoryEntry[]): readonly SlotHistoryEntry[] {
  const ofDrops = entries.filter(({ drops }) => drops !== undefined);
  const count = Math.min(entries.length - maxEntries, ofDrops.length - maxEntries / 2);
  const surplus = new Set(ofDrops.slice(0, Math.max(0, count)));
  return entries.filter((entry) => !surplus.has(entry));
}

function readEntries<T>(
  value: Json | undefined,
  complain: Complain,
  read: (entry: Json, place: string, complain: Complain) => T | null,
): readonly T[] | null {
  if (value === undefined) return null;
  if (!isArray(value)) {
    complain('', describe(value), 'an array');
    return null;
  }
  return readItems(value, 'entry ', (entry, place) => read(entry, place, complain));
}

/** The items of an array that can be read; `name` and the number, from 1, say which one a complaint is about. */
function readItems<T>(array: readonly Json[], name: string, read: (item: Json, place: string) => T | null): T[] {
  return array.flatMap((item, index) => {
    const entry = read(item, `${name}${index + 1}`);
    return entry === null ? [] : [entry];
  });
}

function readHistoryLine(line: Json, place: string, complain: Complain): HistoryEntry | null {
  if (!isArray(line) || line.length < 3 || line.length > 5) {
    complain(place, describe(line), 'an array of 3 to 5');
    return null;
  }
  const [timeline, position, reason, timestamp, newLeader] = line;
  const lsn = readLsn(position, complain, `${place} position`);
  const number = timelineField({ timeline: timeline ?? null }, 'timeline', complain, place);
  if (lsn === null || number === null || typeof reason !== 'string') {
    complain(place, 'unusable', '[timeline, position in bytes, reason, …]');
    return null;
  }
  return { timeline: number, lsn, reason, timestamp: textOrNull(timestamp), newLeader: textOrNull(newLeader) };
}

function textOrNull(value: Json | undefined): string | null {
  return typeof value === 'string' ? value : null;
}

function readPromotion(value: Json, place: string, complain: Complain): SlotHistoryEntry | null {
  const object = isObject(value) ? value : {};
  const timeline = timelineField(object, 'timeline', complain, place);
  const leader = textField(object, 'leader', complain, place);
  const timestamp = textField(object, 'timestamp', complain, place);
  if (timeline === null || leader === null || timestamp === null) {
    complain(place, isObject(value) ? 'incomplete' : describe(value), 'an object with timeline, leader and timestamp');
    return null;
  }
  const undone = readItems(arrayField(object, 'undone', complain, place) ?? [], `${place} undone `, (item, at) =>
    readUndone(item, at, complain),
  );
  const arrayOf = (name: string): readonly Json[] => arrayField(object, name, complain, place) ?? [];
  const unverified = readUnverified(
    objectField(object, 'unverified', complain, place),
    complain,
    `${place} unverified`,
  );
  const writableFrom = lsnField(object, 'writable_from', complain, place);
  const lossId = countField(object, 'loss_id', [0, latestWallMs], complain, place);
  const resumed = slotNames(object, 'resumed', complain, place);
  const drops = readItems(arrayOf('drops'), `${place} drop `, (item, at) => readDrop(item, at, complain));
  return {
    timeline,
    leader,
    timestamp,
    slots: readItems(arrayOf('slots'), `${place} slot `, (item, at) => readNamedVerdict(item, at, complain)),
    gaps: readItems(arrayOf('gaps'), `${place} gap `, (item, at) => readGap(item, at, complain)),
    ...(lossId === null ? {} : { lossId }),
    ...(fieldOf(object, 'acknowledged') === true ? { isAcknowledged: true } : {}),
    ...(undone.length === 0 ? {} : { undone }),
    ...(unverified === null ? {} : { unverified }),
    ...(writableFrom === null ? {} : { writableFrom }),
    ...(resumed.length === 0 ? {} : { resumed }),
    ...(drops.length === 0 ? {} : { drops }),
    ...readFormerSite(objectField(object, 'former_site', complain, place), place, complain),
  };
}

function readFormerSite(
  object: JsonObject | null,
  place: string,
  complain: Complain,
): Pick<SlotHistoryEntry, 'formerSite'> {
  if (object === null) return {};
  const end = lsnField(object, 'end', complain, `${place} former_site`);
  const heardAt = textField(object, 'heard_at', complain, `${place} former_site`);
  if (end === null || heardAt === null) {
    complain(`${place} former_site`, 'incomplete', 'an object with end and heard_at');
    return {};
  }
  return { formerSite: { reached: lsnField(object, 'reached', complain, `${place} former_site`), end, heardAt } };
}

function readNamedVerdict(value: Json, place: string, complain: Complain): SlotVerdict | null {
  const slot = isObject(value) ? fieldOf(value, 'slot') : undefined;
  return readSlotVerdict(value, typeof slot === 'string' ? slot : '', complain, place);
}

function readGap(value: Json, place: string, complain: Complain): Gap | null {
  const object = isObject(value) ? value : {};
  const slot = textField(object, 'slot', complain, place) ?? '';
  const from = lsnField(object, 'from', complain, place);
  if (!isSlotName(slot, complain, place)) return null;
  if (from === null) {
    complain(place, 'incomplete', 'an object with slot, from and why');
    return null;
  }
  return {
    slot,
    from,
    to: lsnField(object, 'to', complain, place),
    why: textField(object, 'why', complain, place) ?? '',
    ...(fieldOf(object, 'guess') === true ? { isGuess: true } : {}),
    ...(fieldOf(object, 'unproved') === true ? { isUnproved: true } : {}),
  };
}

function readUndone(value: Json, place: string, complain: Complain): Undone | null {
  const object = isObject(value) ? value : {};
  const slot = textField(object, 'slot', complain, place) ?? '';
  const from = lsnField(object, 'from', complain, place);
  const to = lsnField(object, 'to', complain, place);
  if (!isSlotName(slot, complain, place)) return null;
  if (from !== null && to !== null) return { slot, from, to };
  complain(place, 'incomplete', 'an object with slot, from and to');
  return null;
}

function promotionText(entry: SlotHistoryEntry, plainBytes: number = maxPlainEntryBytes): string {
  const { timeline, leader, timestamp } = entry;
  const slots = entry.slots.map((verdict): JsonObject => ({ slot: verdict.slot, ...slotVerdictToJson(verdict) }));
  const gaps = entry.gaps.map(({ slot, from, to, why, isGuess, isUnproved }) => ({
    slot,
    from: lsnToJson(from),
    to: optionalLsnToJson(to),
    why,
    ...(isGuess === true ? { guess: true } : {}),
    ...(isUnproved === true ? { unproved: true } : {}),
  }));
  const undone = (entry.undone ?? []).map(({ slot, from, to }) => ({ slot, from: lsnToJson(from), to: lsnToJson(to) }));
  const site = entry.formerSite;
  const document = {
    ...stamped('slotHistory', { timeline, leader, timestamp, slots, gaps }),
    ...(entry.lossId === undefined ? {} : { loss_id: entry.lossId }),
    ...(entry.isAcknowledged === true ? { acknowledged: true } : {}),
    ...(undone.length === 0 ? {} : { undone }),
    ...(entry.unverified === undefined ? {} : { unverified: unverifiedToJson(entry.unverified) }),
    ...(entry.writableFrom === undefined ? {} : { writable_from: lsnToJson(entry.writableFrom) }),
    ...(entry.resumed === undefined ? {} : { resumed: entry.resumed }),
    ...(entry.drops === undefined ? {} : { drops: entry.drops.map(dropToJson) }),
    ...(site === undefined
      ? {}
      : {
          former_site: { reached: optionalLsnToJson(site.reached), end: lsnToJson(site.end), heard_at: site.heardAt },
        }),
  };
  return packedText(document, ['slots', 'gaps', 'undone', 'drops', 'unverified', 'resumed'], plainBytes);
}
