import type { Lsn } from '../../domain/lsn.ts';
import { latestWallMs, type Removals, type RetiringSlot, type SlotDrop } from '../../domain/slot-drop.ts';
import { stamped } from '../../domain/stored-format.ts';
import {
  countField,
  describe,
  fieldOf,
  isObject,
  lsnField,
  objectField,
  parseJson,
  readLsn,
  textField,
  type Complain,
  type Json,
  type JsonObject,
} from './reading.ts';
import { isSlotName } from './slot-reports.ts';
import { mapToJson, optionalLsnToJson, withoutNulls } from './writing.ts';

const types = ['logical', 'physical'] as const;
const states = ['planned', 'dropped', 'vanished'] as const;

/** One item of `drops` in an entry of `slot_history`. */
export function readDrop(value: Json, place: string, complain: Complain): SlotDrop | null {
  const object = isObject(value) ? value : {};
  const slot = textField(object, 'slot', complain, place) ?? '';
  if (!isSlotName(slot, complain, place)) return null;
  const type = types.find((each) => each === fieldOf(object, 'type'));
  const state = states.find((each) => each === fieldOf(object, 'state'));
  if (type === undefined || state === undefined) {
    complain(place, 'incomplete', `an object with slot, type (${types.join(', ')}) and state (${states.join(', ')})`);
    return null;
  }
  const lsn = (name: string): Lsn | null => lsnField(object, name, complain, place);
  const why = textField(object, 'why', complain, place) ?? '';
  return { slot, type, state, incarnation: lsn('incarnation'), from: lsn('from'), to: lsn('to'), why };
}

export function dropToJson(drop: SlotDrop): JsonObject {
  return withoutNulls({
    ...drop,
    incarnation: optionalLsnToJson(drop.incarnation),
    from: optionalLsnToJson(drop.from),
    to: optionalLsnToJson(drop.to),
  });
}

/** One entry of `slotkeeper.retiring` in `status`. */
export function readRetiring(value: Json, name: string, complain: Complain, place: string): RetiringSlot | null {
  if (!isSlotName(name, complain, place)) return null;
  const object = isObject(value) ? value : {};
  const type = types.find((each) => each === fieldOf(object, 'type'));
  const sinceWallMs = countField(object, 'since_ms', [0, latestWallMs], complain, place);
  if (type !== undefined && sinceWallMs !== null) return { type, sinceWallMs };
  complain(place, 'incomplete', 'an object with type and since_ms');
  return null;
}

export function retiringToJson({ type, sinceWallMs }: RetiringSlot): JsonObject {
  return { type, since_ms: sinceWallMs };
}

/** The key `slotkeeper/removals`. An entry that cannot be read removes nothing. */
export function decodeRemovals(raw: string, complain: Complain): Removals | null {
  const allowed = 'an object with slots';
  const value = parseJson(raw, complain, allowed);
  if (value === undefined) return null;
  if (!isObject(value)) {
    complain('', describe(value), allowed);
    return null;
  }
  const removals = new Map<string, Lsn | null>();
  for (const [name, found] of Object.entries(objectField(value, 'slots', complain) ?? {})) {
    if (!isSlotName(name, complain, 'slots')) continue;
    const incarnation = found === null ? null : readLsn(found, complain, `slots.${name}`);
    if (found === null || incarnation !== null) removals.set(name, incarnation);
  }
  return removals;
}

/** `readAt`: the index of the writer's last read. It makes each value new, since Consul keeps the index of an unchanged one. */
export function encodeRemovals(removals: Removals, readAt: number): string {
  return JSON.stringify(stamped('removals', { read_at: readAt, slots: mapToJson(removals, optionalLsnToJson) }));
}
