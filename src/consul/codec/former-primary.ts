import type { FormerPrimaryReport, Unverified } from '../../domain/former-primary.ts';
import {
  arrayField,
  lsnField,
  objectField,
  readLsn,
  readMap,
  timelineField,
  type Complain,
  type JsonObject,
} from './reading.ts';
import { isSlotName } from './slot-reports.ts';
import { lsnToJson, mapToJson, optionalLsnToJson, withoutNulls } from './writing.ts';

/** `unverified` in an entry of `slot_history`. */
export function readUnverified(object: JsonObject | null, complain: Complain, place: string): Unverified | null {
  const timeline = object === null ? null : requiredTimeline(object, complain, place);
  if (object === null || timeline === null) return null;
  const end = lsnField(object, 'end', complain, place);
  return { timeline, slots: slotNames(object, 'slots', complain, place), ...(end === null ? {} : { end }) };
}

export function unverifiedToJson({ timeline, slots, end }: Unverified): JsonObject {
  return withoutNulls({ timeline, slots, end: optionalLsnToJson(end ?? null) });
}

/** `slotkeeper.former_primary` in a member key. */
export function readFormerPrimary(object: JsonObject | null, complain: Complain): FormerPrimaryReport | null {
  const place = 'slotkeeper.former_primary';
  const timeline = object === null ? null : requiredTimeline(object, complain, place);
  if (object === null || timeline === null) return null;
  const branch = lsnField(object, 'branch', complain, place);
  return {
    timeline,
    ...(branch === null ? {} : { branch }),
    end: lsnField(object, 'end', complain, place),
    read: readMap(objectField(object, 'read', complain, place), `${place}.read`, (lsn, _name, at) =>
      readLsn(lsn, complain, at),
    ),
    idle: slotNames(object, 'idle', complain, place),
  };
}

export function formerPrimaryToJson({ timeline, end, read, idle, branch }: FormerPrimaryReport): JsonObject {
  return withoutNulls({
    timeline,
    end: optionalLsnToJson(end),
    read: mapToJson(read, lsnToJson),
    idle,
    branch: optionalLsnToJson(branch ?? null),
  });
}

function requiredTimeline(object: JsonObject, complain: Complain, place: string): number | null {
  const timeline = timelineField(object, 'timeline', complain, place);
  if (timeline === null) complain(place, 'incomplete', 'an object with timeline');
  return timeline;
}

/** The valid slot names in an array field. */
export function slotNames(object: JsonObject, field: string, complain: Complain, place: string): readonly string[] {
  return (arrayField(object, field, complain, place) ?? [])
    .map((name) => (typeof name === 'string' ? name : ''))
    .filter((name) => isSlotName(name, complain, `${place}.${field}`));
}
