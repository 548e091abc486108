import { truthOf } from '../base/truth.ts';
import { describeValue, valueAt, type Place } from './field.ts';

/** Settings below `postgresql` for which Patroni takes every non-empty string for true, even "off". */
export const truthySwitches: readonly string[] = [
  'use_pg_rewind',
  'remove_data_directory_on_rewind_failure',
  'remove_data_directory_on_diverged_timelines',
];

/** Earlier releases stored such strings in the cluster configuration. They keep meaning false here. */
export function reportFalseStrings(document: unknown, place: Place): void {
  for (const name of truthySwitches) {
    const value = valueAt(document, ['postgresql', name]);
    if (typeof value !== 'string' || truthOf(value) !== false) continue;
    const path = [...place.path, 'postgresql', name];
    const note = 'a string, which Patroni reads as true';
    place.report({ kind: 'adjusted', path, found: describeValue(value), allowed: 'false', note });
  }
}
