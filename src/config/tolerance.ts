import { equal } from '../base/equal.ts';
import { parseConfigDocument } from '../domain/config-document.ts';
import { described, type Field, type Finding, integer, optional, readInteger, valueAt, wrong } from './field.ts';
import type { Excused } from './later-checks.ts';

/**
 * Reads with `field`, but an invalid value is only a warning, and `instead` says what it means. This is for values that Patroni
 * runs with. If `instead` returns undefined, the value stays an error.
 */
export function tolerant<T>(field: Field<T>, instead: (value: unknown) => T | undefined): Field<T> {
  return described<T>((value, place) => {
    const findings: Finding[] = [];
    const read = field(value, { ...place, report: (finding) => findings.push(finding) });
    const used = read === wrong ? instead(value) : undefined;
    for (const finding of findings) place.report(used === undefined ? finding : { ...finding, used: inWords(used) });
    return used === undefined ? read : used;
  }, field.about ?? {});
}

/** The meaning of an invalid number: the nearest allowed one, or `fallback` if it is no number at all. */
export function within(min: number, max: number, fallback: number): (value: unknown) => number {
  return (value) => {
    const read = looseInteger(value);
    return read === undefined ? fallback : Math.min(max, Math.max(min, read));
  };
}

/** An optional whole number that tolerates any value. */
export function tolerantInteger(min: number, max: number, fallback: number): Field<number> {
  return tolerant(optional(integer(min, max), fallback), within(min, max, fallback));
}

/**
 * Finds the tolerated values of a cluster configuration that are no numbers at all. Patroni takes the default for them. That would let
 * a typo lower `max_replication_slots` below the slots in use, so they keep their last valid values.
 */
export function withoutMeaning(document: unknown, all: readonly Finding[], lastGood?: string): Excused {
  const isMeaningless = ({ kind, path, used }: Finding): boolean =>
    used !== undefined && kind === 'type' && looseInteger(valueAt(document, path) ?? 0) === undefined;
  const hadOtherValue = (path: readonly string[]): boolean => {
    const before = valueAt(parseConfigDocument(lastGood ?? null), path);
    return before !== undefined && !equal(before, valueAt(document, path));
  };
  return {
    findings: all.map((it) => (isMeaningless(it) ? { ...it, used: `its last valid value, or ${it.used ?? ''}` } : it)),
    invalid: all
      .filter(isMeaningless)
      .map(({ path }) => path)
      .filter(hadOtherValue),
  };
}

/** Reads with `field`, whatever the case of the letters. */
export function anyCase<T>(field: Field<T>): Field<T> {
  return described(
    (value, place) => field(typeof value === 'string' ? value.toLowerCase() : value, place),
    field.about ?? {},
  );
}

/** In a string, Patroni also accepts a fraction, and a sign before a hexadecimal number. */
export function looseInteger(value: unknown): number | undefined {
  const exact = readInteger(value);
  if (exact !== undefined || typeof value !== 'string') return exact;
  const [, sign, digits] = /^\s*([+-]?)(0x[0-9a-f]+|[0-9.][0-9.e+-]*)\s*$/i.exec(value) ?? [];
  const read = Math.round(Number(digits)) * (sign === '-' ? -1 : 1);
  return Number.isFinite(read) ? read : undefined;
}

function inWords(value: unknown): string {
  return typeof value === 'string' ? value : value === null ? 'no value' : JSON.stringify(value);
}
