import type { Recreation, SlotRequests } from '../../domain/slot-requests.ts';
import { stamped } from '../../domain/stored-format.ts';
import {
  describe,
  isObject,
  lsnField,
  objectField,
  parseJson,
  readMap,
  textField,
  timelineField,
  type Complain,
  type Json,
  type JsonObject,
} from './reading.ts';
import { isSlotName } from './slot-reports.ts';
import { lsnToJson, mapToJson } from './writing.ts';

/** The key `slotkeeper/slot_requests`. A request that cannot be read has no effect. */
export function decodeSlotRequests(raw: string, complain: Complain): SlotRequests | null {
  const allowed = 'an object with recreate, beyond or site_slot';
  const value = parseJson(raw, complain, allowed);
  if (value === undefined) return null;
  if (!isObject(value)) {
    complain('', describe(value), allowed);
    return null;
  }
  return {
    recreate: readMap(objectField(value, 'recreate', complain), 'recreate', (item, name, place) =>
      isSlotName(name, complain, place) ? readRecreation(item, complain, place) : null,
    ),
    ...readBeyond(objectField(value, 'beyond', complain), complain),
    ...readSiteSlot(objectField(value, 'site_slot', complain), complain),
  };
}

export function encodeSlotRequests({ recreate, beyond, siteSlot }: SlotRequests): string {
  return JSON.stringify(
    stamped('slotRequests', {
      recreate: mapToJson(recreate, ({ from, database, plugin }) => ({ from: lsnToJson(from), database, plugin })),
      ...(beyond === undefined ? {} : { beyond: { timeline: beyond.timeline, lsn: lsnToJson(beyond.lsn) } }),
      ...(siteSlot === undefined ? {} : { site_slot: siteSlot }),
    }),
  );
}

function readRecreation(value: Json, complain: Complain, place: string): Recreation | null {
  const object = isObject(value) ? value : {};
  const from = lsnField(object, 'from', complain, place);
  const database = textField(object, 'database', complain, place);
  const plugin = textField(object, 'plugin', complain, place);
  if (from !== null && database !== null && plugin !== null) return { from, database, plugin };
  complain(place, 'incomplete', 'an object with from, database and plugin');
  return null;
}

function readBeyond(object: JsonObject | null, complain: Complain): Pick<SlotRequests, 'beyond'> {
  if (object === null) return {};
  const timeline = timelineField(object, 'timeline', complain, 'beyond');
  const lsn = lsnField(object, 'lsn', complain, 'beyond');
  if (timeline !== null && lsn !== null) return { beyond: { timeline, lsn } };
  complain('beyond', 'incomplete', 'an object with timeline and lsn');
  return {};
}

function readSiteSlot(object: JsonObject | null, complain: Complain): Pick<SlotRequests, 'siteSlot'> {
  if (object === null) return {};
  const timeline = timelineField(object, 'timeline', complain, 'site_slot');
  const slot = textField(object, 'slot', complain, 'site_slot');
  if (timeline !== null && slot !== null) return { siteSlot: { timeline, slot } };
  complain('site_slot', 'incomplete', 'an object with timeline and slot');
  return {};
}
