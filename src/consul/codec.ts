import { equal } from '../base/equal.ts';
import {
  type ClusterKeys,
  type Key,
  type Member,
  type Namesake,
  noKeys,
  type StoredSlotKey,
} from '../domain/cluster.ts';
import { withoutByteOrderMark } from '../domain/config-document.ts';
import type { DecodedConfig } from '../domain/config.ts';
import { decodeSlotKey, type SlotKey } from '../domain/slot-key.ts';
import { describeNewer, newerFormatIn, type StoredFormat } from '../domain/stored-format.ts';
import { parseUrl } from '../domain/url.ts';
import { decodeConfigStatus } from './codec/config-status.ts';
import { decodeHistory, decodeSlotHistory } from './codec/history.ts';
import { decodeFailover, decodeFailsafe, decodeSync, decodeTerms } from './codec/lead.ts';
import { decodeLease } from './codec/lease-key.ts';
import { decodeMember, decodeNewerMember } from './codec/member.ts';
import { patronisIn, positionsInPatroni } from './codec/patroni.ts';
import { decodeUpgradeProgress } from './codec/progress-fields.ts';
import { type Complain, describe, readWith } from './codec/reading.ts';
import { decodeLeaderHistory, decodeRoster } from './codec/records.ts';
import { decodeRemovals } from './codec/slot-drops.ts';
import { decodeSlotRequests } from './codec/slot-requests.ts';
import { decodeOptime, decodeStatus } from './codec/status.ts';
import { type KeyPlace, placeOf, type ScopeKeys } from './keys.ts';
import type { KvEntry, PrefixRead } from './port.ts';

/** Reads the value of the key `config`: `src/config/dynamic.ts`, handed in because the codec knows only Consul. */
export type DecodeConfig = (raw: string) => DecodedConfig;

/** A decoded read, with what is needed to decode the next one cheaply. */
export interface Decoded {
  readonly keys: ClusterKeys;
  readonly parts: ReadonlyMap<string, Part>;
}

/** One key that slotkeeper reads: the entry from Consul and its decoded value. */
interface Part {
  readonly entry: KvEntry;
  readonly place: KeyPlace;
  readonly key: Key<unknown>;
}

/**
 * Decodes everything below the scope's prefix. Nothing in it, however hostile, makes this throw: a value that cannot be
 * read becomes a key with a problem. `previous` spares the decoding of values that have not changed, and keeps their
 * very objects, so that "has it changed" is a comparison of references.
 */
export function decodeKeys(
  names: ScopeKeys,
  read: PrefixRead,
  decodeConfig: DecodeConfig,
  previous: Decoded | null = null,
): Decoded {
  const parts = new Map<string, Part>();
  for (const entry of read.entries) {
    const place = placeOf(names, entry.key);
    // Consul's web page makes a folder as an empty key.
    if (entry.key.endsWith('/') && (entry.value ?? '') === '') continue;
    if (place !== null) parts.set(entry.key, partOf(entry, place, decodeConfig, previous?.parts.get(entry.key)));
  }
  const keys = { ...assemble(read.index, parts), slotKeys: slotKeysOf(parts, previous) };
  const namesakes = namesakesIn(names, read);
  const nearMisses = nearMissesIn(names, read);
  const ofPatroni = `${names.prefix}initialize`;
  const patroniIdentifier =
    ofPatroni === names.initialize ? null : read.entries.find(({ key }) => key === ofPatroni)?.value;
  const patroniPositions = positionsInPatroni(names, read, keys.status);
  const optional = {
    ...(patroniIdentifier == null ? {} : { patroniIdentifier }),
    ...(names.patroniMembersPrefix === undefined ? {} : patronisIn(names.patroniMembersPrefix, read)),
    ...(patroniPositions.size === 0 ? {} : { patroniPositions }),
    ...(namesakes.length === 0 ? {} : { namesakes }),
    ...(nearMisses.size === 0 ? {} : { nearMisses }),
  };
  return { keys: { ...keys, ...optional }, parts };
}

/** Such as `config.json`, `Config`, `slots/orders` and `slotkeeper/config`, but not a backup such as `config.old`. */
const nearMiss = /^(slotkeeper\/)?(config(s|uration)?|slots?)(\.json|\.ya?ml)?(\/|$)/i;

function nearMissesIn(names: ScopeKeys, { entries }: PrefixRead): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const { key, modifyIndex } of entries) {
    const path = key.slice(names.prefix.length);
    if (nearMiss.test(path) && !key.endsWith('/') && placeOf(names, key) === null) found.set(path, modifyIndex);
  }
  return found;
}

function namesakesIn({ namesakesPrefix: prefix }: ScopeKeys, { entries }: PrefixRead): readonly Namesake[] {
  return entries.flatMap(({ key, value, session }) => {
    if (!key.startsWith(prefix) || session === null) return [];
    const [name = ''] = key.slice(prefix.length).split('/');
    return [{ name, session, address: parseUrl(value ?? '') ?? null }];
  });
}

/** Whether the second, decoded with the first as its `previous`, has the same content; a different index alone does not matter. */
export function sameContent(before: Decoded, after: Decoded): boolean {
  if (before.parts.size !== after.parts.size) return false;
  if (!equal(before.keys.patroniCandidates, after.keys.patroniCandidates)) return false;
  if (!equal(before.keys.patroniPositions, after.keys.patroniPositions)) return false;
  if (before.keys.newestPatroni !== after.keys.newestPatroni) return false;
  if (before.keys.patroniIdentifier !== after.keys.patroniIdentifier) return false;
  if (!equal(before.keys.nearMisses, after.keys.nearMisses)) return false;
  if (!equal(before.keys.namesakes, after.keys.namesakes)) return false;
  return [...after.parts].every(([name, part]) => before.parts.get(name) === part);
}

function partOf(entry: KvEntry, place: KeyPlace, decodeConfig: DecodeConfig, before: Part | undefined): Part {
  if (before === undefined || before.entry.value !== entry.value || before.entry.origin !== entry.origin) {
    return { entry, place, key: { ...stampOf(entry), ...decodeValue(entry, place, decodeConfig) } };
  }
  if (sameEntry(before.entry, entry)) return before;
  return { entry, place, key: { ...before.key, ...stampOf(entry) } };
}

function stampOf({ createIndex, modifyIndex, session, origin }: KvEntry): Omit<KvEntry, 'key' | 'value'> {
  return { createIndex, modifyIndex, session, ...(origin === undefined ? {} : { origin }) };
}

/** Whether two reads of a key show the same: value, indexes and lock. */
function sameEntry(a: KvEntry, b: KvEntry): boolean {
  return (
    a.key === b.key &&
    a.modifyIndex === b.modifyIndex &&
    a.createIndex === b.createIndex &&
    a.session === b.session &&
    a.value === b.value
  );
}

function decodeValue(
  entry: KvEntry,
  place: KeyPlace,
  decodeConfig: DecodeConfig,
): Pick<Key<unknown>, 'value' | 'problem' | 'newer'> {
  const { kind } = place;
  if (kind === 'config') return decodeConfigValue(entry, decodeConfig);
  const raw = entry.value ?? '';
  if (kind === 'slotKey') return { value: decodeSlotKey(place.path, raw, decodeConfig), problem: null };
  const format = versioned.find((name) => name === kind);
  const newer = format === undefined ? null : newerFormatIn(format, raw, `key ${entry.key}`);
  if (newer === null) return readWith<unknown>(entry.key, (complain) => decoders[kind](raw, complain));
  const shared = kind === 'member' ? readWith(entry.key, (complain) => decodeNewerMember(raw, complain)) : null;
  return { value: shared?.value ?? null, problem: describeNewer(newer), newer };
}

/** The keys with a format of slotkeeper's own. The others have Patroni's. */
const versioned: readonly StoredFormat[] = [
  'member',
  'status',
  'slotHistory',
  'roster',
  'leaderHistory',
  'terms',
  'removals',
  'slotRequests',
  'lease',
  'configStatus',
];

type Document<K> = K extends Key<infer T> | null ? T : never;
type Documents = { [K in keyof ClusterKeys]: Document<ClusterKeys[K]> } & { member: Member };

/** The decoder of each key gives what ClusterKeys has under that name. */
const decoders: {
  readonly [K in Exclude<KeyPlace['kind'], 'config' | 'slotKey'>]: (
    raw: string,
    complain: Complain,
  ) => Documents[K] | null;
} = {
  initialize: decodeInitialize,
  configStatus: decodeConfigStatus,
  leader: decodeName,
  restartTurn: decodeName,
  member: decodeMember,
  status: decodeStatus,
  optimeLeader: decodeOptime,
  history: decodeHistory,
  slotHistory: decodeSlotHistory,
  acknowledgedLoss: (raw) => raw.trim(),
  roster: decodeRoster,
  leaderHistory: decodeLeaderHistory,
  failover: decodeFailover,
  sync: decodeSync,
  failsafe: decodeFailsafe,
  terms: decodeTerms,
  removals: decodeRemovals,
  slotRequests: decodeSlotRequests,
  lease: decodeLease,
  beat: (raw) => raw,
  upgradeProgress: decodeUpgradeProgress,
};

function decodeConfigValue(
  entry: KvEntry,
  decodeConfig: DecodeConfig,
): Pick<NonNullable<ClusterKeys['config']>, 'value' | 'problem' | 'issues' | 'isHarmless'> {
  const { config, problems, issues, isHarmless } = decodeConfig(entry.value ?? '');
  const problem = problems.length === 0 ? null : problems.map(({ what }) => what).join('; ');
  return {
    value: config,
    problem,
    ...(issues === undefined ? {} : { issues }),
    ...(isHarmless === true ? { isHarmless } : {}),
  };
}

/** The key `initialize`: a system identifier, or nothing while somebody is bootstrapping the cluster. */
function decodeInitialize(raw: string, complain: Complain): string | null {
  if (/^[0-9]{0,20}$/.test(raw)) return raw;
  complain('', describe(raw), 'a system identifier in digits');
  return null;
}

/** A key that holds a member's name: `leader` and the restart turn. */
function decodeName(raw: string, complain: Complain): string | null {
  // Control characters must not reach a terminal through `list`.
  if (/^[^/\u0000-\u001f\u007f]{1,255}$/.test(raw)) return raw;
  complain('', describe(raw), "a member's name");
  return null;
}

/** The same map as before while none of its keys has changed. */
function slotKeysOf(parts: ReadonlyMap<string, Part>, previous: Decoded | null): ClusterKeys['slotKeys'] {
  const own = [...parts.values()].filter(({ place }) => place.kind === 'slotKey');
  if (own.length === previous?.keys.slotKeys.size && own.every((part) => previous.parts.get(part.entry.key) === part))
    return previous.keys.slotKeys;
  const slotKeys = new Map<string, StoredSlotKey>();
  for (const { place, key } of own) {
    const { createIndex, modifyIndex } = key;
    if (place.kind === 'slotKey') slotKeys.set(place.path, { ...(key.value as SlotKey), createIndex, modifyIndex });
  }
  return slotKeys;
}

function assemble(index: number, parts: ReadonlyMap<string, Part>): ClusterKeys {
  const members = new Map<string, unknown>();
  const keys: Record<string, unknown> = { ...noKeys, index, members };
  for (const { entry, place, key } of parts.values()) {
    if (place.kind === 'member') members.set(place.name, key);
    else if (place.kind !== 'slotKey') keys[place.kind] = key;
    if (place.kind === 'config') keys['configText'] = entry.value === null ? null : withoutByteOrderMark(entry.value);
  }
  // The table `decoders` has been checked to give the type that ClusterKeys has under each name.
  return keys as unknown as ClusterKeys;
}
