import { child, isMap, ownValue, type Finding, type Place } from './field.ts';
import { nearest } from '../base/nearest.ts';

type Document = Readonly<Record<string, unknown>>;

/**
 * Reports the keys of `section` that are not in `known`. A near miss of a key in `used` is an error, because that setting would
 * otherwise revert to its default. Other unknown keys are warnings.
 */
export function reportUnknownKeys(
  section: Document,
  place: Place,
  known: readonly string[],
  used: readonly string[] = known,
): void {
  for (const key of Object.keys(section).filter((it) => !known.includes(it))) {
    const meant = nearest(key.trim(), known);
    place.report({
      kind: meant !== null && used.includes(meant) ? 'unknown_key' : 'unused',
      path: child(place, key).path,
      found: null,
      allowed: 'the keys that `slotkeeper settings` lists',
      ...(meant === null ? {} : { meant, note: `did you mean ${meant}?` }),
    });
  }
}

/** The document without its misspelled keys. Where the intended key is missing, it has its value from `lastGood`. */
export function withLastGoodValues(document: Document, lastGood: unknown, findings: readonly Finding[]): Document {
  return findings.reduce(
    (result, { kind, path, meant }) =>
      kind === 'unknown_key' && meant !== undefined ? replaced(result, lastGood, path, meant) : result,
    document,
  );
}

function replaced(
  section: Document,
  lastGood: unknown,
  [key = '', ...rest]: readonly string[],
  meant: string,
): Document {
  const earlier = (name: string): unknown => (isMap(lastGood) ? ownValue(lastGood, name) : undefined);
  if (rest.length === 0) {
    const others = Object.entries(section).filter(([name]) => name !== key);
    return { ...Object.fromEntries(others), [meant]: ownValue(section, meant) ?? earlier(meant) };
  }
  const inner = ownValue(section, key);
  // A list entry or a new section has no earlier version, and would mean something else without the key. It stays invalid.
  if (!isMap(inner) || !isMap(earlier(key))) return section;
  return { ...section, [key]: replaced(inner, earlier(key), rest, meant) };
}
