import { type Finding, isAbsent, isMap, ownValue, valueAt } from '../../../config/field.ts';
import {
  checkedKeys,
  isInBootstrap,
  type Path,
  type ReleaseMode,
  type SettingsPlace,
  uncheckedPart,
} from '../../../config/strict-settings.ts';
import { refusesContents } from './contents.ts';
import { checksOf, type Release, type Restriction, restrictionOf } from './release.ts';
import { formOf } from './value-form.ts';

/** A setting that an earlier release does not take as this one does. */
export interface Objection {
  readonly path: Path;
  /**
   * `unknown`, `value`, `incomplete`: the release refuses the whole configuration, because of the key, its value, or a key that is
   * missing beside it. `invalid`: it may refuse the configuration, because it checks a setting whose error this release tolerates, or
   * one in `bootstrap.dcs`. `stray`: the same for a key that this release does not know either. `ignored`: the setting has no effect.
   */
  readonly kind: 'unknown' | 'value' | 'incomplete' | 'invalid' | 'stray' | 'ignored';
  /** Of `incomplete`: the missing key. */
  readonly needs?: string;
}

export interface Judged {
  readonly place: SettingsPlace;
  readonly mode: ReleaseMode;
  readonly document: unknown;
  /** What this release has found in the document. */
  readonly findings: readonly Finding[];
  /** Whether this release uses the setting. In the path, `*` is a slot's name. */
  readonly isUsed: (name: Path) => boolean;
}

/** Everything in a configuration that `release` refuses or ignores. */
export function objectionsOf(
  release: Release,
  { place, mode, document, findings, isUsed }: Judged,
): readonly Objection[] {
  const visit = (section: unknown, at: Path, within: SettingsPlace, sectionName: Path): readonly Objection[] => {
    const checks = checksOf(release, within, mode);
    const keys = checkedKeys(checks, sectionName);
    return Object.entries(isMap(section) ? section : {}).flatMap(([key, value]): readonly Objection[] => {
      const path = [...at, key];
      if (within === 'file' && mode === 'manage' && path.join('.') === 'bootstrap.dcs' && isMap(value))
        // The record is that of the stored configuration, which a release checks more strictly than this section.
        return visit(value, path, 'cluster', []).map((found) => ({ path: found.path, kind: 'invalid' }));
      // PostgreSQL's parameters are case-insensitive.
      const recordedKey = sectionName.join('.') === 'postgresql.parameters' ? key.toLowerCase() : key;
      const name = [...sectionName, keys.includes(recordedKey) ? recordedKey : '*'];
      if (keys.length > 0 && !keys.includes(recordedKey) && !keys.includes('*'))
        return within === place && !isAbsent(value) && isUsed([...sectionName, key]) ? [{ path, kind: 'ignored' }] : [];
      const restriction = restrictionOf(release, checks, name.join('.'));
      if (restriction.refuses === 'key') return [{ path, kind: 'unknown' }];
      if (isAbsent(value)) return [];
      // The file may have `on` or `off` here, which are ordinary words outside Patroni's dialect of YAML.
      const mayBeWord = typeof value === 'boolean' && within !== place && !release.can.includes('read_loose_yaml');
      if (refusesContents(release, within, key, value) || isRefused(restriction, value, mayBeWord))
        return [{ path, kind: 'value' }];
      const { needs } = restriction;
      if (needs !== undefined && value !== '' && isMap(section) && isAbsent(ownValue(section, needs)))
        return [{ path, kind: 'incomplete', needs }];
      return visit(value, path, within, name);
    });
  };
  const objections = visit(document, [], place, []);
  const named = new Set(objections.filter(({ kind }) => kind !== 'ignored').map(({ path }) => JSON.stringify(path)));
  const isNamed = (path: Path): boolean => path.some((_, at) => named.has(JSON.stringify(path.slice(0, at + 1))));
  // The section of a replica method is checked only if the list of methods names it.
  const listOfMethods = ['postgresql', 'create_replica_methods'];
  const methods: readonly unknown[] = [valueAt(document, listOfMethods)].flat();
  const checks = checksOf(release, place, mode);
  const isChecked = (path: Path): boolean =>
    (isInBootstrap(checks, path)
      ? uncheckedPart(checksOf(release, 'cluster', mode), path.slice(2))
      : uncheckedPart(
          checks,
          path.length > 1 && path[0] === 'postgresql' && methods.includes(path[1]) ? listOfMethods : path,
        )) === null;
  const refusesStrays = place === 'file' || !release.can.includes('ignore_misspelled_keys');
  // A value can be of the right form and still invalid, and older forms of a file have their settings in other places.
  const tolerated = findings.filter(
    ({ kind, path }) =>
      kind !== 'unused' &&
      kind !== 'adjusted' &&
      !isNamed(path) &&
      ((kind === 'unknown_key' && refusesStrays) || isChecked(path)),
  );
  return [
    ...objections,
    ...tolerated.map(({ path, kind }): Objection => ({ path, kind: kind === 'unknown_key' ? 'stray' : 'invalid' })),
  ];
}

function isRefused({ refuses = '', words, anyCase }: Restriction, value: unknown, mayBeWord: boolean): boolean {
  const form = formOf(value);
  if (
    refuses.split(' ').some((refused) => refused === 'any' || refused === form || (refused === 'on_off' && mayBeWord))
  )
    return true;
  if (words === undefined || typeof value !== 'string' || form !== 'word') return false;
  return !words.split(' ').includes(anyCase === true ? value.toLowerCase() : value);
}
