import { catalogName } from './failover-slots.ts';
import { described, describeValue, isAbsent, list, wrong, type Field } from './field.ts';

const allowed = 'names of publications, as a list or a comma-separated string';
const names = list(catalogName('the name of a publication'), allowed);

/** `publications` of a declared logical slot. Version 0.2.0 ignored the key with a warning, so a malformed value still gets only that. */
export const readPublications: Field<readonly string[]> = described<readonly string[]>(
  (value, place) => {
    if (isAbsent(value) || value === '') return [];
    const entries = typeof value === 'string' ? value.split(',').map((name) => name.trim()) : value;
    const read = names(entries, { ...place, report: () => undefined });
    if (read !== wrong) return [...new Set(read)];
    const found = describeValue(value);
    place.report({ kind: 'unused', path: place.path, found, allowed, note: `it is ${found}` });
    return [];
  },
  { allowed, fallback: [] },
);
