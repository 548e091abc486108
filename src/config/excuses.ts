// Which errors of the two configurations are excused by `later-checks.ts`.

import { truthOf } from '../base/truth.ts';
import { holdsAnything } from '../domain/config-document.ts';
import { type About, described, type Field, type Finding, isAbsent, isMap, ownValue, valueAt, wrong } from './field.ts';
import { slotEntryOf } from './invalid-slots.ts';
import { excuse, type Excused, withEarlierValues } from './later-checks.ts';
import { isSafeguard, protectsData } from './safeguards.ts';
import type { Path, ReleaseMode } from './strict-settings.ts';

/**
 * The findings of a cluster configuration. An error in a slot's entry stays one, because it affects only that slot. So does one in a
 * safeguard, unless there is a configuration `lastGood` that says what was in force.
 */
export function excusedInCluster(
  document: unknown,
  findings: readonly Finding[],
  mode: ReleaseMode,
  lastGood?: string,
): Excused {
  const isSerious = (finding: Finding, ignored: Path): boolean => {
    if (finding.kind === 'unknown_key') return hidesProtection(document, finding);
    return slotEntryOf(finding) !== null || (lastGood === undefined && isSafeguard(ignored));
  };
  return excuse(document, findings, {
    place: 'cluster',
    mode,
    used: 'its last valid value, or the default',
    isSerious,
  });
}

/** Whether a stray key stands in place of a setting that must not revert to its default, and has a value that fits it. */
function hidesProtection(document: unknown, finding: Finding): boolean {
  const { path, meant } = finding;
  if (meant === undefined) return true;
  const intended = [...path.slice(0, -1), meant];
  if (!isAbsent(valueAt(document, intended))) return false;
  if (slotEntryOf(finding) !== null) return meant === 'database' || meant === 'plugin';
  if (path.length > 1) return isSafeguard(intended);
  const value = valueAt(document, path);
  const turnsOn = typeof value === 'string' ? truthOf(value) === true || value === 'quorum' : holdsAnything(value);
  return turnsOn && (protectsData.includes(meant) || isSafeguard(intended));
}

/** Ignoring one of these would connect to another cluster or store, or with less security than the file asks for. */
const ofConnection =
  /^(consul\.(?!service_|monitoring_)|postgresql\.authentication\.|(etcd3?|zookeeper|exhibitor|raft|kubernetes)$)/;

/** Reads an agent's file with `field`. `declarations`: its settings. */
export function withExcuses<T>(field: Field<T>, declarations: readonly About[]): Field<T> {
  // Other keys, such as the section of a replica method, are checked only if a setting refers to them.
  const isDeclared = (path: Path): boolean =>
    declarations.some((about) => path.reduce<About | undefined>((at, key) => shapeOf(at, key), about) !== undefined);
  const isSerious = ({ kind, path }: Finding, ignored: Path): boolean =>
    !path.join('.').startsWith('bootstrap.dcs.') &&
    (kind === 'unknown_key' || !isDeclared(ignored) || isSafeguard(ignored) || ofConnection.test(path.join('.')));

  const attempt = (file: unknown, place: Parameters<Field<T>>[1]): readonly [T | typeof wrong, readonly Finding[]] => {
    const found: Finding[] = [];
    const read = field(file, { ...place, report: (finding) => found.push(finding) });
    if (read !== wrong || !isMap(file)) return [read, found];
    const mode = ownValue(file, 'ha') === 'manage' ? 'manage' : 'observe';
    const { findings, invalid } = excuse(file, found, { place: 'file', mode, used: 'the default', isSerious });
    const [again, rest] = invalid.length === 0 ? [wrong, []] : attempt(withEarlierValues(file, invalid), place);
    const excused = findings.filter((finding, index) => finding !== found[index]);
    return again === wrong ? [wrong, found] : [again as T, [...excused, ...rest]];
  };
  return described((file, place) => {
    const [read, findings] = attempt(file, place);
    for (const finding of findings) place.report(finding);
    return read;
  }, field.about ?? {});
}

function shapeOf(about: About | undefined, key: string): About | undefined {
  const shape = about?.shape ?? {};
  return Object.hasOwn(shape, key) ? (shape[key]?.about ?? {}) : undefined;
}
