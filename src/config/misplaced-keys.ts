import { type ConfigDocument, patchConfigDocument } from '../domain/config-document.ts';
import { type Finding, isAbsent, isMap, valueAt } from './field.ts';
import { isSafeguard, protectsData } from './safeguards.ts';

type Path = readonly string[];

/** A setting that is missing from its place and appears at another level, as after an error in indentation. */
export interface MisplacedKey {
  readonly found: Path;
  readonly meant: Path;
}

/** `standby_cluster` has its own key of this name. */
const alsoProper: readonly Path[] = [['standby_cluster', 'create_replica_methods']];

/** `known`: the paths of the settings. `opaque`: the keys below which users choose the names. */
export function misplacedKeys(
  document: ConfigDocument,
  known: readonly Path[],
  opaque: readonly string[],
): readonly MisplacedKey[] {
  const missing = known.filter((path) => isAbsent(valueAt(document, path)));
  const proper = new Set([...known, ...alsoProper].map((path) => JSON.stringify(path)));
  const search = (section: unknown, at: Path): readonly MisplacedKey[] =>
    Object.entries(isMap(section) ? section : {}).flatMap(([key, value]) => {
      const found = [...at, key];
      const meant = proper.has(JSON.stringify(found)) ? undefined : missing.find((path) => path.at(-1) === key);
      if (meant !== undefined) return [{ found, meant }];
      return opaque.includes(key) ? [] : search(value, found);
    });
  return search(document, []);
}

/** Only a warning: Patroni ignores such keys, and working configurations have them. */
export function misplacedFinding({ found, meant }: MisplacedKey): Finding {
  const name = meant.join('.');
  const allowed = `${name}, which keeps its last valid value until this is corrected`;
  const isMissed = protectsData.includes(meant[0] ?? '') || isSafeguard(meant);
  return {
    kind: 'unused',
    path: found,
    found: null,
    note: `did you mean ${name}?`,
    allowed,
    ...(isMissed ? { isMissed } : {}),
  };
}

/** The document with the values that the intended settings have in `lastGood`. */
export function withMisplacedValues(
  document: ConfigDocument,
  lastGood: unknown,
  keys: readonly MisplacedKey[],
): ConfigDocument {
  // Each patch copies the document, and any number of keys can have the same intended setting.
  const settings = new Map(keys.map(({ meant }) => [meant.join('.'), meant]));
  return [...settings.values()].reduce((result, meant) => {
    const value = valueAt(lastGood, meant);
    const patch = meant.reduceRight<unknown>((inner, key) => ({ [key]: inner }), value);
    return isAbsent(value) || !isMap(patch) ? result : patchConfigDocument(result, patch);
  }, document);
}
