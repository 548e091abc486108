/** Undefined = not a whole number. A fraction is cut off, as Python's `int` does. */
export function readInteger(value: unknown): number | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? Math.trunc(value) : undefined;
  if (typeof value !== 'string') return undefined;
  // In a string, Patroni accepts the notations of PostgreSQL's integer settings.
  const digits = value.trim();
  if (/^[+-]?0[0-7]+$/.test(digits)) return Number.parseInt(digits, 8);
  const isNumber = /^(?:[+-]?[0-9]+(?:\.[0-9]*)?(?:e[+-]?[0-9]+)?|0x[0-9a-f]+)$/i.test(digits);
  return isNumber && Number.isInteger(Number(digits)) ? Number(digits) : undefined;
}
