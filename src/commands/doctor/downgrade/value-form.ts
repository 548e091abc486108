/** The first that matches is the form of a string. */
const textForms: readonly (readonly [string, RegExp])[] = [
  ['empty', /^$/],
  ['digits', /^\d+$/],
  ['word', /^[a-z][\w.-]*$/i],
  ['pattern', /%/],
  ['socket', /^unix:/],
  ['url_path', /^\w+:\/\/[^/]*\/./],
  ['url', /^\w+:\/\//],
  ['hosts', /\[.*,|,.*\[/],
  ['brackets', /\[/],
  ['port', /^:\d+$/],
  ['commas', /,/],
  ['absolute', /^\//],
  ['relative', /\//],
  ['colon', /:/],
  ['quantity', /^\d+[a-z]+$/i],
];

/**
 * The class of a value, as far as a release may accept one class and refuse another. The records of the releases use these names, so
 * a change requires recording all of them again.
 */
export function formOf(value: unknown): string {
  if (typeof value === 'string') return textForms.find(([, pattern]) => pattern.test(value))?.[0] ?? 'text';
  if (typeof value === 'number') {
    if (!Number.isInteger(value)) return 'fraction';
    return Math.abs(value) <= 1 ? String(value) : value < 0 ? 'negative' : value < 2 ** 31 ? 'number' : 'huge';
  }
  if (typeof value !== 'object' || value === null) return String(value);
  const isEmpty = Object.keys(value).length === 0;
  return Array.isArray(value) ? (isEmpty ? '[]' : 'list') : isEmpty ? '{}' : 'object';
}
