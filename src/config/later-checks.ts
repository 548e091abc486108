// A check that is newer than a release must not refuse a configuration that the release ran with. So an error in a setting that
// some release ignored is only a warning, and the setting is ignored again.

import { equal } from '../base/equal.ts';
import { type Finding, isMap, ownValue, valueAt } from './field.ts';
import { isMistake } from './problems.ts';
import {
  type Checks,
  isInBootstrap,
  type Path,
  type ReleaseMode,
  type SettingsPlace,
  uncheckedPart,
} from './strict-settings.ts';

type Document = Readonly<Record<string, unknown>>;

export interface Excused {
  /** All findings; the excused ones have become warnings. */
  readonly findings: readonly Finding[];
  /** The settings whose invalid values must not be used. */
  readonly invalid: readonly Path[];
}

export interface Excuse {
  readonly place: SettingsPlace;
  readonly mode: ReleaseMode;
  /** What takes the place of an invalid value, in words. */
  readonly used: string;
  /** Whether this error must stay one. `ignored`: the part of its path that a release ignored. */
  readonly isSerious: (finding: Finding, ignored: Path) => boolean;
}

export function excuse(document: unknown, all: readonly Finding[], { place, mode, used, isSerious }: Excuse): Excused {
  const invalid = new Map<string, Path>();
  const findings = all.map((finding): Finding => {
    if (!isMistake(finding)) return finding;
    const { path, kind } = finding;
    const ignored = ignoredPart({ place, mode }, path);
    if (ignored === null || isSerious(finding, ignored)) return finding;
    // An error in a list, or a missing key, makes the value around it invalid.
    const setting = path.slice(
      0,
      path.findLastIndex((_, at) => valueAt(document, path.slice(0, at + 1)) !== undefined) + 1,
    );
    if (setting.length < ignored.length) return finding;
    invalid.set(JSON.stringify(setting), setting);
    return { ...finding, used: kind === 'unknown_key' ? 'nothing' : used };
  });
  return { findings, invalid: [...invalid.values()] };
}

/** The beginning of `path` that some release has ignored; null = every release checks that setting. */
function ignoredPart(checks: Checks, path: Path): Path | null {
  if (!isInBootstrap(checks, path)) return uncheckedPart(checks, path);
  const part = uncheckedPart({ ...checks, place: 'cluster' }, path.slice(2));
  return part === null ? null : [...path.slice(0, 2), ...part];
}

/** The document in which these settings have their values from `earlier`, or are left out if it has no other. */
export function withEarlierValues(document: Document, settings: readonly Path[], earlier?: unknown): Document {
  const below = new Map<string, Path[]>();
  for (const [key = '', ...rest] of settings)
    below
      .set(key, below.get(key) ?? [])
      .get(key)
      ?.push(rest);
  const entries = Object.entries(document).flatMap(([key, value]): [string, unknown][] => {
    const paths = below.get(key);
    if (paths === undefined) return [[key, value]];
    const before = isMap(earlier) ? ownValue(earlier, key) : undefined;
    if (isMap(value) && paths.every((path) => path.length > 0)) return [[key, withEarlierValues(value, paths, before)]];
    return before === undefined || equal(before, value) ? [] : [[key, before]];
  });
  return Object.fromEntries(entries);
}
