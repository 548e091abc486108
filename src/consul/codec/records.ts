import { causeClasses, type ChangeCause, type Roster, type Tenure } from '../../domain/records.ts';
import { stamped } from '../../domain/stored-format.ts';
import { withoutCredentials } from './connection-url.ts';
import {
  countField,
  describe,
  flagField,
  isArray,
  isObject,
  objectField,
  parseJson,
  readMap,
  textField,
  timelineField,
  type Complain,
  type Json,
} from './reading.ts';
import { mapToJson, withoutNulls } from './writing.ts';

const maxTenures = 100;
/** The range of a JavaScript date. */
const times = [0, 8.64e15] as const;

/** The key `roster`: `{"members": {"<name>": {"conn_url": …, "last_seen_ms": …}}}`. Unreadable entries are left out. */
export function decodeRoster(raw: string, complain: Complain): Roster | null {
  const value = parseJson(raw, complain, 'an object with members');
  if (!isObject(value)) {
    if (value !== undefined) complain('', describe(value), 'an object with members');
    return null;
  }
  return readMap(objectField(value, 'members', complain), 'members', (entry, _name, place) => {
    if (!isObject(entry)) {
      complain(place, describe(entry), 'an object');
      return null;
    }
    return {
      connUrl: withoutCredentials(textField(entry, 'conn_url', complain, place) ?? ''),
      lastSeenWallMs: countField(entry, 'last_seen_ms', times, complain, place),
    };
  });
}

export function encodeRoster(roster: Roster): string {
  const members = mapToJson(roster, ({ connUrl, lastSeenWallMs }) =>
    withoutNulls({ conn_url: connUrl, last_seen_ms: lastSeenWallMs }),
  );
  return JSON.stringify(stamped('roster', { members }));
}

/** The key `leader_history`, oldest first. Unreadable entries are left out. */
export function decodeLeaderHistory(raw: string, complain: Complain): readonly Tenure[] | null {
  const value = parseJson(raw, complain, 'an array of leaders');
  if (value === undefined) return null;
  if (!isArray(value)) {
    complain('', describe(value), 'an array');
    return null;
  }
  return value.flatMap((item, index) => readTenure(item, `entry ${index + 1}`, complain) ?? []);
}

/** Writes the newest entries. */
export function encodeLeaderHistory(tenures: readonly Tenure[]): string {
  const entries = tenures.slice(-maxTenures).map((tenure) =>
    stamped(
      'leaderHistory',
      withoutNulls({
        leader: tenure.leader,
        system_identifier: tenure.systemIdentifier,
        timeline: tenure.timeline,
        major: tenure.major,
        since_ms: tenure.sinceWallMs,
        from: tenure.from,
        cause: tenure.cause,
        without_primary_ms: tenure.downtime?.ms ?? null,
        at_least: tenure.downtime?.isLowerBound === true ? true : null,
        ended_by: tenure.endedBy,
      }),
    ),
  );
  return JSON.stringify(entries);
}

function readTenure(item: Json, place: string, complain: Complain): Tenure | null {
  const object = isObject(item) ? item : {};
  const leader = textField(object, 'leader', complain, place);
  const systemIdentifier = textField(object, 'system_identifier', complain, place);
  const timeline = timelineField(object, 'timeline', complain, place);
  const major = countField(object, 'major', [0, 999], complain, place);
  const sinceWallMs = countField(object, 'since_ms', times, complain, place);
  if (leader === null || systemIdentifier === null || timeline === null || major === null || sinceWallMs === null) {
    const allowed = 'an object with leader, system_identifier, timeline, major and since_ms';
    complain(place, isObject(item) ? 'incomplete' : describe(item), allowed);
    return null;
  }
  const ms = countField(object, 'without_primary_ms', times, complain, place);
  const isLowerBound = flagField(object, 'at_least', complain, place) ?? false;
  return {
    ...{ leader, systemIdentifier, timeline, major, sinceWallMs },
    from: textField(object, 'from', complain, place),
    cause: causeFrom(textField(object, 'cause', complain, place)) ?? 'unknown',
    downtime: ms === null ? null : { ms, isLowerBound },
    endedBy: causeFrom(textField(object, 'ended_by', complain, place)),
  };
}

/** A later release may know more causes. */
function causeFrom(text: string | null): ChangeCause | null {
  if (text === null) return null;
  return Object.hasOwn(causeClasses, text) ? (text as ChangeCause) : 'unknown';
}
