import type { Lsn } from '../../domain/lsn.ts';
import type { JsonObject, Json } from './reading.ts';

const highestExact = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * A position as a JSON number of bytes, as Patroni has it. Throws RangeError beyond 2^53-1, where a JSON number is not
 * exact any more (9 PB of WAL since initdb).
 */
export function lsnToJson(lsn: Lsn): number {
  if (lsn < 0n || lsn > highestExact)
    throw new RangeError(
      `position ${lsn} cannot be written as a JSON number: the range is 0 to 2^53-1 bytes (9 PB of WAL)`,
    );
  return Number(lsn);
}

export function optionalLsnToJson(lsn: Lsn | null): number | null {
  return lsn === null ? null : lsnToJson(lsn);
}

/** A map as an object, sorted by name, so that equal content is equal text. */
export function mapToJson<T>(map: ReadonlyMap<string, T>, write: (value: T) => Json): JsonObject {
  // Without a prototype, `__proto__` is a name like any other.
  const object = Object.create(null) as Record<string, Json>;
  for (const name of sortedNames(map)) object[name] = write(map.get(name) as T);
  return object;
}

export function sortedNames(map: ReadonlyMap<string, unknown>): readonly string[] {
  return [...map.keys()].sort();
}

/** Leaves out fields that are null: in Patroni's keys an unknown field is absent. */
export function withoutNulls(fields: Readonly<Record<string, Json>>): JsonObject {
  const known: Record<string, Json> = {};
  for (const name of Object.keys(fields)) {
    const value = fields[name] ?? null;
    if (value !== null) known[name] = value;
  }
  return known;
}
