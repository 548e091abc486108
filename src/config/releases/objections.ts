import { isAbsent, isMap, ownValue, valueAt, type Finding } from '../field.ts';
import { refusesContents } from './contents.ts';
import { ignoredPart, treatmentOf, type Path, type Release, type ReleaseMode, type SettingsPlace } from './release.ts';
import { formOf } from './value-form.ts';

/** A setting that an earlier release does not take as this one does. */
export interface Objection {
  readonly path: Path;
  /**
   * `unknown`, `value`, `incomplete`: the release refuses the whole configuration, because of the key, its value, or a key that is
   * missing beside it. `invalid`: it may refuse the configuration, because it checks a setting whose error this release tolerates, or
   * one in `bootstrap.dcs`. `ignored`: the setting has no effect.
   */
  readonly kind: 'unknown' | 'value' | 'incomplete' | 'invalid' | 'ignored';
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
  const visit = (section: unknown, at: Path, within: SettingsPlace, sectionName: Path): readonly Objection[] =>
    Object.entries(isMap(section) ? section : {}).flatMap(([key, value]): readonly Objection[] => {
      const path = [...at, key];
      if (within === 'file' && mode === 'manage' && path.join('.') === 'bootstrap.dcs' && isMap(value))
        // The record is that of the stored configuration, which a release checks more strictly than this section.
        return visit(value, path, 'cluster', []).map((found) => ({ path: found.path, kind: 'invalid' }));
      // PostgreSQL's parameters are case-insensitive.
      const recordedKey = sectionName.join('.') === 'postgresql.parameters' ? key.toLowerCase() : key;
      const { name, accepts, isSection } = treatmentOf(release.settings[within][mode], sectionName, recordedKey);
      if (accepts === null)
        return within === place && !isAbsent(value) && isUsed([...sectionName, key]) ? [{ path, kind: 'ignored' }] : [];
      if (accepts.size === 0 || accepts.has('')) return [{ path, kind: 'unknown' }];
      if (isAbsent(value)) return [];
      if (refusesContents(release, within, key, value)) return [{ path, kind: 'value' }];
      if (isSection && isMap(value)) return visit(value, path, within, name);
      // The file may have `on` or `off` here, which are ordinary words outside Patroni's dialect of YAML.
      const mayBeWord = typeof value === 'boolean' && within !== place && !release.can.includes('read_loose_yaml');
      if (mayBeWord && !['any', 'word', '=off'].some((form) => accepts.has(form))) return [{ path, kind: 'value' }];
      const forms = ['any', formOf(value)];
      if (typeof value === 'string') forms.push(`=${accepts.has('case') ? value.toLowerCase() : value}`);
      if (forms.some((form) => accepts.has(form))) return [];
      const needs = [...accepts].map((word) => word.split('+')).find(([form = '']) => forms.includes(form))?.[1];
      if (needs === undefined) return [{ path, kind: 'value' }];
      return isMap(section) && !isAbsent(ownValue(section, needs)) ? [] : [{ path, kind: 'incomplete', needs }];
    });
  const objections = visit(document, [], place, []);
  const named = new Set(objections.filter(({ kind }) => kind !== 'ignored').map(({ path }) => JSON.stringify(path)));
  const isNamed = (path: Path): boolean => path.some((_, at) => named.has(JSON.stringify(path.slice(0, at + 1))));
  // The section of a replica method is checked only if the list of methods names it.
  const listOfMethods = ['postgresql', 'create_replica_methods'];
  const methods: readonly unknown[] = [valueAt(document, listOfMethods)].flat();
  const isChecked = (path: Path): boolean =>
    ignoredPart(release, place, mode, path[0] === 'postgresql' && methods.includes(path[1]) ? listOfMethods : path) ===
    null;
  // A value can be of the right form and still invalid, and older forms of a file have their settings in other places.
  const tolerated = findings.filter(
    ({ kind, path }) =>
      kind !== 'unused' &&
      kind !== 'adjusted' &&
      !isNamed(path) &&
      ((place === 'file' && kind === 'unknown_key') || isChecked(path)),
  );
  return [...objections, ...tolerated.map(({ path }): Objection => ({ path, kind: 'invalid' }))];
}
