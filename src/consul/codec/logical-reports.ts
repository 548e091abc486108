import { equal } from '../../base/equal.ts';
import { onceForEveryKey } from '../../base/once.ts';
import type { LogicalSlotReport } from '../../domain/cluster.ts';
import {
  arrayField,
  describe,
  flagField,
  isObject,
  lsnField,
  objectField,
  readMap,
  textField,
  xidField,
  type Complain,
  type Json,
  type JsonObject,
} from './reading.ts';
import { isSlotName } from './slot-reports.ts';
import { lsnToJson, mapToJson, optionalLsnToJson, sortedNames, withoutNulls } from './writing.ts';

// The primary's logical slots in `status`. Format version 1 has an object for each slot. Version 2 has each distinct description
// once, and the positions in arrays.

export interface LogicalReports {
  readonly logical: ReadonlyMap<string, LogicalSlotReport>;
  /** Sorted; absent or empty = none. */
  readonly madeForKeys?: readonly string[];
}

/** What slots can have in common. */
type Description = Omit<LogicalSlotReport, 'incarnation' | 'restartLsn' | 'catalogXmin'>;

const place = 'slotkeeper';

/** Reads version 1. Slots that cannot be read are left out. */
export function readReports(extras: JsonObject, complain: Complain): LogicalReports {
  const madeForKeys: string[] = [];
  const logical = readMap(objectField(extras, 'logical', complain, place), `${place}.logical`, (value, name, at) => {
    if (!isSlotName(name, complain, at)) return null;
    if (!isObject(value)) {
      complain(at, describe(value), 'an object');
      return null;
    }
    if (value['made_for_key'] === true) madeForKeys.push(name);
    return readReport(readDescription(value, complain, at), value, complain, at);
  });
  return { logical, madeForKeys: madeForKeys.sort() };
}

export function reportsToJson({ logical, madeForKeys }: LogicalReports): JsonObject {
  const forKeys = new Set(madeForKeys?.map((name) => logical.get(name)));
  return {
    logical: mapToJson(logical, (slot) =>
      withoutNulls({
        ...descriptionToJson(slot, forKeys.has(slot)),
        restart_lsn: optionalLsnToJson(slot.restartLsn),
        catalog_xmin: slot.catalogXmin,
        incarnation: lsnToJson(slot.incarnation),
      }),
    ),
  };
}

const columns = ['name', 'description', 'incarnation', 'restart_lsn', 'catalog_xmin'] as const;

/** Reads version 2. Null = something is wrong, and then nothing tells which slots there are. */
export function readCompactReports(extras: JsonObject, complain: Complain): LogicalReports | null {
  const at = `${place}.positions`;
  const table = objectField(extras, 'positions', complain, place) ?? {};
  const [names, ...others] = columns.map((column) => arrayField(table, column, complain, at));
  if (names == null || others.some((column) => column?.length !== names.length)) {
    complain(at, 'incomplete', `arrays of one length named ${columns.join(', ')}`);
    return null;
  }
  const [described, incarnations, restarts, xmins] = others;
  const descriptions = (arrayField(extras, 'descriptions', complain, place) ?? []).map((value, index) => ({
    description: isObject(value) ? readDescription(value, complain, `${place}.descriptions[${index}]`) : null,
    isForKey: isObject(value) && value['made_for_key'] === true,
  }));
  const logical = new Map<string, LogicalSlotReport>();
  const madeForKeys: string[] = [];
  for (const [row, name] of names.entries()) {
    if (typeof name !== 'string') complain(`${at}.name[${row}]`, describe(name), 'a slot name');
    if (typeof name !== 'string' || !isSlotName(name, complain, at)) return null;
    const index = described?.[row];
    const found = typeof index === 'number' ? descriptions[index] : undefined;
    const positions = {
      incarnation: incarnations?.[row] ?? null,
      restart_lsn: restarts?.[row] ?? null,
      catalog_xmin: xmins?.[row] ?? null,
    };
    const report = readReport(found?.description ?? null, positions, complain, `${at}.${name}`);
    if (report === null) return null;
    logical.set(name, report);
    if (found?.isForKey === true) madeForKeys.push(name);
  }
  return { logical, madeForKeys: madeForKeys.sort() };
}

export function compactReportsToJson({ logical, madeForKeys }: LogicalReports): JsonObject {
  const forKeys = new Set(madeForKeys);
  const byDatabase = onceForEveryKey<string, { readonly json: JsonObject; readonly index: number }[]>(() => []);
  const descriptions: JsonObject[] = [];
  const positions: Record<(typeof columns)[number], Json[]> = {
    name: [],
    description: [],
    incarnation: [],
    restart_lsn: [],
    catalog_xmin: [],
  };
  for (const name of sortedNames(logical)) {
    const slot = logical.get(name);
    if (slot === undefined) continue;
    const json = descriptionToJson(slot, forKeys.has(name));
    const known = byDatabase(slot.database);
    const same = known.find((other) => equal(other.json, json));
    const index = same?.index ?? descriptions.push(withoutNulls(json)) - 1;
    if (same === undefined) known.push({ json, index });
    positions.name.push(name);
    positions.description.push(index);
    positions.incarnation.push(lsnToJson(slot.incarnation));
    positions.restart_lsn.push(optionalLsnToJson(slot.restartLsn));
    positions.catalog_xmin.push(slot.catalogXmin);
  }
  return { descriptions, positions };
}

function readDescription(value: JsonObject, complain: Complain, at: string): Description | null {
  const database = textField(value, 'database', complain, at);
  const plugin = textField(value, 'plugin', complain, at);
  if (database === null || plugin === null) return null;
  const twoPhaseAt = lsnField(value, 'two_phase_at', complain, at);
  return {
    database,
    plugin,
    twoPhase: flagField(value, 'two_phase', complain, at) ?? false,
    failover: flagField(value, 'failover', complain, at) ?? false,
    made: flagField(value, 'made_for_key', complain, at) ?? flagField(value, 'made', complain, at) ?? false,
    invalidation: textField(value, 'invalidation', complain, at),
    ...(twoPhaseAt === null ? {} : { twoPhaseAt }),
  };
}

function readReport(
  description: Description | null,
  positions: JsonObject,
  complain: Complain,
  at: string,
): LogicalSlotReport | null {
  const incarnation = lsnField(positions, 'incarnation', complain, at);
  // Without these three nobody can tell which slot this is: better no report than half of one.
  if (description === null || incarnation === null) {
    complain(at, 'incomplete', 'an object with database, plugin and incarnation');
    return null;
  }
  const { database, plugin, twoPhase, twoPhaseAt, failover, made, invalidation } = description;
  const restartLsn = lsnField(positions, 'restart_lsn', complain, at);
  const catalogXmin = xidField(positions, 'catalog_xmin', complain, at);
  const report = { database, plugin, incarnation, twoPhase, failover, restartLsn, catalogXmin, made, invalidation };
  return twoPhaseAt === undefined ? report : { ...report, twoPhaseAt };
}

function descriptionToJson(slot: Description, isForKey: boolean): Readonly<Record<string, Json>> {
  return {
    database: slot.database,
    plugin: slot.plugin,
    two_phase: slot.twoPhase,
    two_phase_at: optionalLsnToJson(slot.twoPhaseAt ?? null),
    failover: slot.failover,
    // An older agent does not read slot keys. As the leader, it would drop such a slot if it knew that slotkeeper made it.
    made: slot.made && !isForKey,
    made_for_key: slot.made && isForKey ? true : null,
    invalidation: slot.invalidation,
  };
}
