import type { Bid, Candidacy, FailoverRequest, ListedData, SyncState, Term } from '../../domain/lead.ts';
import { stamped } from '../../domain/stored-format.ts';
import { readTimestamp } from '../../domain/timestamp.ts';
import { withoutCredentials } from './connection-url.ts';
import {
  countField,
  describe,
  flagField,
  isArray,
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
import { lsnToJson, mapToJson, optionalLsnToJson, withoutNulls } from './writing.ts';

const maxTerms = 200;
const largest = Number.MAX_SAFE_INTEGER;

/**
 * The key `failover`: `{"leader": …, "member": …, "site": …, "scheduled_at": …}`, or Patroni's older text
 * `leader:member`. An empty value, which Patroni leaves behind, is a request that names nobody.
 */
export function decodeFailover(raw: string, complain: Complain): FailoverRequest | null {
  if (/^\s*(?:null)?\s*$/.test(raw)) return { leader: null, candidate: null, scheduledAt: null, force: false };
  if (!/^\s*[[{"]/.test(raw)) {
    const [leader = '', candidate = ''] = raw.split(':');
    const request = {
      leader: readName(leader, complain, 'leader'),
      candidate: readName(candidate, complain, 'member'),
    };
    return { ...request, scheduledAt: null, force: false };
  }
  const value = parseJson(raw, complain, 'an object with leader, member, scheduled_at');
  if (!isObject(value)) return notAnObject(value, complain);
  const scheduledAt = orNull(textField(value, 'scheduled_at', complain));
  if (scheduledAt !== null && readTimestamp(scheduledAt)?.hasZone !== true) {
    // Without the time, the failover would happen at once.
    complain('scheduled_at', describe(scheduledAt), 'a time in ISO 8601 with its zone');
    return null;
  }
  const site = readName(textField(value, 'site', complain), complain, 'site');
  return {
    leader: readName(textField(value, 'leader', complain), complain, 'leader'),
    candidate: readName(textField(value, 'member', complain), complain, 'member'),
    ...(site === null ? {} : { site }),
    scheduledAt,
    force: flagField(value, 'force', complain) ?? false,
    ...(flagField(value, 'primary_stopped', complain) === true ? { isPrimaryStopped: true } : {}),
  };
}

export function encodeFailover({
  leader,
  candidate,
  site,
  scheduledAt,
  force,
  isPrimaryStopped,
}: FailoverRequest): string {
  return JSON.stringify({
    ...withoutNulls({ leader, member: candidate, site: site ?? null, scheduled_at: scheduledAt }),
    ...(force ? { force } : {}),
    primary_stopped: isPrimaryStopped,
  });
}

/** The key `sync`: `{"leader": …, "sync_standby": "a,b"}`; an empty value = no standby is synchronous. */
export function decodeSync(raw: string, complain: Complain): SyncState | null {
  if (raw.trim() === '') return { leader: null, standbys: [] };
  const value = parseJson(raw, complain, 'an object with leader and sync_standby');
  if (!isObject(value)) return notAnObject(value, complain);
  const names = (textField(value, 'sync_standby', complain) ?? '').split(',');
  const standbys = names.flatMap((name) => readName(name, complain, 'sync_standby') ?? []);
  const quorum = countField(value, 'quorum', [0, largest], complain, '') ?? 0;
  const leader = readName(textField(value, 'leader', complain), complain, 'leader');
  const data = readListedData(objectField(value, 'slotkeeper', complain) ?? {}, complain);
  return { leader, standbys, ...(quorum === 0 ? {} : { quorum }), ...(data.size === 0 ? {} : { data }) };
}

/** `slotkeeper.data` of the key `sync`: `{"<member>": {"id": …, "position": …}}`. */
function readListedData(extras: JsonObject, complain: Complain): ReadonlyMap<string, ListedData> {
  return readMap(objectField(extras, 'data', complain, 'slotkeeper'), 'slotkeeper.data', (entry, _name, place) => {
    if (isObject(entry))
      return {
        id: textField(entry, 'id', complain, place),
        position: lsnField(entry, 'position', complain, place) ?? 0n,
      };
    complain(place, describe(entry), 'an object with id and position');
    return null;
  });
}

/**
 * `settles`: the version of the key that must be replaced in any case. It makes the text differ, because Consul ignores
 * a write of an equal value (FACTS 5).
 */
export function encodeSync({ leader, standbys, quorum, data }: SyncState, settles: number | null = null): string {
  // Patroni writes `quorum` in every synchronous mode.
  const count = quorum ?? (leader === null ? undefined : 0);
  const value = { leader, sync_standby: standbys.length === 0 ? null : standbys.join(','), quorum: count };
  const toJson = ({ id, position }: ListedData): JsonObject => withoutNulls({ id, position: lsnToJson(position) });
  const slotkeeper = withoutNulls({ settles, data: data === undefined ? null : mapToJson(data, toJson) });
  return JSON.stringify(Object.keys(slotkeeper).length === 0 ? value : { ...value, slotkeeper });
}

/** The key `failsafe`: `{"<member>": "<URL of its REST API>"}`. */
export function decodeFailsafe(raw: string, complain: Complain): ReadonlyMap<string, string> | null {
  const value = parseJson(raw, complain, 'an object: member → URL');
  if (!isObject(value)) return notAnObject(value, complain);
  return readMap(value, '', (url, _name, place) => {
    if (typeof url === 'string') return url;
    complain(place, describe(url), 'a URL');
    return null;
  });
}

export function encodeFailsafe(members: ReadonlyMap<string, string>): string {
  return JSON.stringify(mapToJson(members, (url) => url));
}

/** The key `slotkeeper/terms`: `[{"term": …, "leader": …, "timeline": …, "from": …}, …]`, oldest first. */
export function decodeTerms(raw: string, complain: Complain): readonly Term[] | null {
  const value = parseJson(raw, complain, 'an array of terms');
  if (value === undefined) return null;
  if (!isArray(value)) {
    complain('', describe(value), 'an array');
    return null;
  }
  return value.flatMap((item, index): readonly Term[] => {
    const place = `term ${index + 1}`;
    const object = isObject(item) ? item : {};
    const term = countField(object, 'term', [0, largest], complain, place);
    const leader = textField(object, 'leader', complain, place);
    if (term === null || leader === null) {
      complain(place, isObject(item) ? 'incomplete' : describe(item), 'an object with term and leader');
      return [];
    }
    const timeline = timelineField(object, 'timeline', complain, place);
    return [{ term, leader, timeline, from: lsnField(object, 'from', complain, place) }];
  });
}

/** Writes the newest terms. Older ones would matter only for a server that has been away too long to come back. */
export function encodeTerms(terms: readonly Term[]): string {
  return JSON.stringify(
    terms.slice(-maxTerms).map(({ term, leader, timeline, from }) => ({
      ...stamped('terms', { term, leader }),
      ...withoutNulls({ timeline, from: optionalLsnToJson(from) }),
    })),
  );
}

/** `slotkeeper.bid` of a member key. */
export function readBid(object: JsonObject | null, complain: Complain): Bid | null {
  if (object === null) return null;
  const place = 'slotkeeper.bid';
  const after = countField(object, 'after', [0, largest], complain, place);
  const position = lsnField(object, 'position', complain, place);
  const timeline = timelineField(object, 'timeline', complain, place);
  if (after === null || position === null || timeline === null) return null;
  const awaitsFormer = flagField(object, 'awaits_former', complain, place);
  const name = textField(object, 'failsafe_leader', complain, place);
  const connUrl = withoutCredentials(textField(object, 'failsafe_conn_url', complain, place) ?? '');
  return {
    ...(awaitsFormer === null ? {} : { awaitsFormer }),
    ...(name === null ? {} : { failsafeLeader: { name, connUrl } }),
    after,
    position,
    isProvisional: flagField(object, 'provisional', complain, place) ?? false,
    timeline,
    unreadySlots: countField(object, 'unready_slots', [0, largest], complain, place) ?? 0,
    priority: countField(object, 'priority', [0, largest], complain, place) ?? 1,
    ...readUnfit(object, complain, place),
  };
}

/** `slotkeeper.candidacy` of a member key. */
export function readCandidacy(object: JsonObject | null, complain: Complain): Candidacy | null {
  if (object === null) return null;
  const place = 'slotkeeper.candidacy';
  const delaysReplay = flagField(object, 'delays_replay', complain, place);
  return { ...readUnfit(object, complain, place), ...(delaysReplay === true ? { delaysReplay } : {}) };
}

function readUnfit(object: JsonObject, complain: Complain, place: string): Candidacy {
  const unfitCode = textField(object, 'unfit_code', complain, place);
  const replay = textField(object, 'replay', complain, place);
  const waits = textField(object, 'waits', complain, place);
  return {
    ...(waits === null ? {} : { waits }),
    unfit: textField(object, 'unfit', complain, place),
    ...(unfitCode === null ? {} : { unfitCode }),
    ...(replay === 'paused' || replay === 'behind' ? { replay } : {}),
  };
}

export function candidacyToJson({ unfit, unfitCode, replay, delaysReplay, waits }: Candidacy): JsonObject {
  return withoutNulls({
    unfit,
    unfit_code: unfitCode ?? null,
    waits: waits ?? null,
    replay: replay ?? null,
    delays_replay: delaysReplay ?? null,
  });
}

export function bidToJson(bid: Bid): JsonObject {
  const { after, position, isProvisional, timeline, unreadySlots, priority } = bid;
  return {
    after,
    position: lsnToJson(position),
    ...(isProvisional ? { provisional: true } : {}),
    timeline,
    unready_slots: unreadySlots,
    priority,
    ...candidacyToJson(bid),
    ...withoutNulls({
      awaits_former: bid.awaitsFormer ?? null,
      failsafe_leader: bid.failsafeLeader?.name ?? null,
      failsafe_conn_url: bid.failsafeLeader?.connUrl ?? null,
    }),
  };
}

/** For valid JSON that is not an object; `parseJson` has already reported invalid JSON. */
function notAnObject(value: Json | undefined, complain: Complain): null {
  if (value !== undefined) complain('', describe(value), 'an object');
  return null;
}

/** A member's name, as it can stand in a key and on a terminal; null = none is given. */
function readName(text: string | null, complain: Complain, place: string): string | null {
  const name = orNull(text?.trim() ?? null);
  if (name === null || /^[^/\u0000-\u001f\u007f]{1,255}$/.test(name)) return name;
  complain(place, describe(name), "a member's name");
  return null;
}

/** Patroni writes an empty text for a missing value. */
function orNull(text: string | null): string | null {
  return text === null || text === '' ? null : text;
}
