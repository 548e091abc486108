import { nearest } from '../../base/nearest.ts';

export type SettingsPlace = 'file' | 'cluster';
export type ReleaseMode = 'observe' | 'manage';
export type Path = readonly string[];

/**
 * What a release accepts, and for which settings; both are lists separated by spaces. `*` in a path is any other key. A setting
 * that is not listed is ignored. The words for what is accepted:
 *
 * - a form (`value-form.ts`), or `any`;
 * - `form+key`: that form, if the section also has `key`;
 * - `=word`: that word, in any case if `case` is listed too;
 * - `near`: a key that resembles this one is refused.
 */
export type SettingsRecord = Readonly<Record<string, string>>;

/** What an earlier release understands, as observed by running its code. */
export interface Release {
  readonly version: string;
  readonly commit: string;
  readonly settings: Readonly<Record<SettingsPlace, Readonly<Record<ReleaseMode, SettingsRecord>>>>;
  /** Lists separated by spaces. */
  readonly variables: string;
  /** By their keys in `storedFiles`. */
  readonly files: string;
  /** The Consul keys, by their names in `ScopeKeys` and `KeyPlace`. */
  readonly keys: string;
  /** The formats of which it reads more than version 1. */
  readonly formats: Readonly<Record<string, number>>;
  readonly can: readonly Ability[];
}

export type Ability =
  | 'read_directory'
  | 'run_without_file'
  | 'read_loose_yaml'
  | 'spell_names_as_patroni'
  | 'skip_byte_order_mark'
  | 'read_line_blocks'
  | 'read_underscore_in_header'
  | 'skip_reserved_options';

/** What a release does with one key. */
export interface Treatment {
  /** The key's path in the record. */
  readonly name: Path;
  /** Null = the release ignores the key, whatever its value. */
  readonly accepts: ReadonlySet<string> | null;
  /** Whether the record has settings below it. */
  readonly isSection: boolean;
}

interface Table {
  readonly accepted: ReadonlyMap<string, ReadonlySet<string>>;
  /** For each section, the keys whose near misses are refused. */
  readonly sections: ReadonlyMap<string, readonly string[]>;
}

const tables = new WeakMap<SettingsRecord, Table>();

function tableOf(record: SettingsRecord): Table {
  const made = tables.get(record);
  if (made !== undefined) return made;
  const accepted = new Map<string, ReadonlySet<string>>();
  const sections = new Map<string, string[]>();
  for (const [words, names] of Object.entries(record)) {
    const accepts = new Set(words.split(' '));
    for (const name of names.split(' ')) {
      accepted.set(name, accepts);
      const section = name.split('.').slice(0, -1).join('.');
      const guarded = sections.get(section) ?? [];
      if (accepts.has('near')) guarded.push(name.slice(name.lastIndexOf('.') + 1));
      sections.set(section, guarded);
    }
  }
  tables.set(record, { accepted, sections });
  return { accepted, sections };
}

/** `section`: the `name` of the treatment of the section that has the key; empty at the top. */
export function treatmentOf(record: SettingsRecord, section: Path, key: string): Treatment {
  const { accepted, sections } = tableOf(record);
  const isKnown = !key.includes('.') && accepted.has([...section, key].join('.'));
  const name = [...section, isKnown ? key : '*'];
  if (!isKnown && nearest(key, sections.get(section.join('.')) ?? []) !== null)
    return { name, accepts: new Set(), isSection: false };
  const accepts = accepted.get(name.join('.'));
  const isSection = sections.has(name.join('.'));
  return { name, accepts: accepts === undefined || (accepts.has('any') && !isSection) ? null : accepts, isSection };
}

/** The beginning of `path` that the release ignores with everything below it; null = it checks that setting. */
export function ignoredPart(release: Release, place: SettingsPlace, mode: ReleaseMode, path: Path): Path | null {
  if (place === 'file' && mode === 'manage' && path.length > 2 && path[0] === 'bootstrap' && path[1] === 'dcs') {
    const part = ignoredPart(release, 'cluster', mode, path.slice(2));
    return part === null ? null : [...path.slice(0, 2), ...part];
  }
  let section: Path = [];
  for (const [index, key] of path.entries()) {
    const { name, accepts, isSection } = treatmentOf(release.settings[place][mode], section, key);
    if (accepts === null) return path.slice(0, index + 1);
    if (!isSection) return null;
    section = name;
  }
  return null;
}
