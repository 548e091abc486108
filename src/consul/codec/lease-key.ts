import type { LeaseRecord, LeaseTerms, WitnessReport } from '../../domain/lease.ts';
import { stamped } from '../../domain/stored-format.ts';
import {
  arrayField,
  countField,
  describe,
  isObject,
  objectField,
  parseJson,
  readMap,
  textField,
  type Complain,
  type JsonObject,
} from './reading.ts';

const anyIndex = [0, Number.MAX_SAFE_INTEGER] as const;
/** Above anything that a leader writes, so that a damaged value cannot block failovers for good. */
const mostMs = 600_000;

/** The key `slotkeeper/lease`. It is read completely or not at all, since a missing witness would make an eviction unsafe. */
export function decodeLease(raw: string, complain: Complain): LeaseRecord | null {
  const allowed = 'a complete lease in the state extended, basic, released or evicted';
  const value = parseJson(raw, complain, allowed);
  if (value === undefined) return null;
  const record = isObject(value) ? readRecord(value, complain) : null;
  if (record === null) complain('', describe(value), allowed);
  return record;
}

export function encodeLease(record: LeaseRecord): string {
  if (record.state === 'basic' && record.unfenced !== undefined) {
    const { state, over, unfenced } = record;
    return JSON.stringify(stamped('lease', { state, over, unfenced: unfenced.leader, data_term: unfenced.dataTerm }));
  }
  if (record.state !== 'extended') return JSON.stringify(stamped('lease', record));
  const { state, over, terms } = record;
  return JSON.stringify(
    stamped('lease', {
      state,
      over,
      leader: terms.leader,
      term: terms.term,
      short_ms: terms.shortMs,
      long_ms: terms.longMs,
      margin_ms: terms.marginMs,
      witnesses: terms.witnesses,
      ...(terms.sessions === null ? {} : { sessions: Object.fromEntries(terms.sessions) }),
      config_index: terms.configIndex,
    }),
  );
}

/** The field `witness` of a member key. */
export function readWitness(object: JsonObject | null, complain: Complain, place: string): WitnessReport | null {
  if (object === null) return null;
  const session = textField(object, 'session', complain, place);
  return session === null ? null : { session, term: countField(object, 'term', anyIndex, complain, place) ?? 0 };
}

function readRecord(object: JsonObject, complain: Complain): LeaseRecord | null {
  const state = textField(object, 'state', complain);
  const over = countField(object, 'over', anyIndex, complain);
  const term = countField(object, 'term', anyIndex, complain);
  if (state === 'released') return { state };
  if (state === 'evicted' && term !== null) return { state, term };
  if (state === 'basic' && over !== null) return readBasic(object, over, complain);
  if (state !== 'extended' || over === null || term === null) return null;
  const terms = readTerms(object, term, complain);
  return terms === null ? null : { state, over, terms };
}

function readBasic(object: JsonObject, over: number, complain: Complain): LeaseRecord | null {
  if (object['unfenced'] === undefined) return { state: 'basic', over };
  const leader = textField(object, 'unfenced', complain);
  const dataTerm = countField(object, 'data_term', anyIndex, complain) ?? 0;
  return leader === null ? null : { state: 'basic', over, unfenced: { leader, dataTerm } };
}

function readTerms(object: JsonObject, term: number, complain: Complain): LeaseTerms | null {
  const leader = textField(object, 'leader', complain);
  const shortMs = countField(object, 'short_ms', [1_000, mostMs], complain);
  const longMs = countField(object, 'long_ms', [1_000, mostMs], complain);
  const marginMs = countField(object, 'margin_ms', [0, mostMs], complain);
  const configIndex = countField(object, 'config_index', anyIndex, complain);
  const witnesses = arrayField(object, 'witnesses', complain);
  if (leader === null || shortMs === null || longMs === null || marginMs === null || configIndex === null) return null;
  if (!witnesses?.every((name) => typeof name === 'string')) return null;
  const terms = { leader, term, shortMs, longMs, marginMs, witnesses, configIndex };
  if (object['sessions'] === undefined) return { ...terms, sessions: null };
  const sessions = readMap(objectField(object, 'sessions', complain), 'sessions', (session) =>
    typeof session === 'string' ? session : null,
  );
  const isComplete = sessions.size === witnesses.length && witnesses.every((name) => sessions.has(name));
  return isComplete ? { ...terms, sessions } : null;
}
