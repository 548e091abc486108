/**
 * A position in PostgreSQL's write-ahead log, in bytes from its start. PostgreSQL prints it as `16/B374D848`, Patroni's
 * keys carry it as a decimal number; inside the program it is always a bigint.
 */
export type Lsn = bigint;

const pattern = /^([0-9A-Fa-f]{1,8})\/([0-9A-Fa-f]{1,8})$/;

/** Reads PostgreSQL's text form; undefined when the text is not one. */
export function parseLsn(text: string): Lsn | undefined {
  const match = pattern.exec(text);
  if (match === null) return undefined;
  return BigInt(`0x${match[1] ?? ''}${(match[2] ?? '').padStart(8, '0')}`);
}

/** PostgreSQL's text form, as `pg_lsn` prints it. */
export function formatLsn(lsn: Lsn): string {
  return `${(lsn >> 32n).toString(16).toUpperCase()}/${(lsn & 0xffff_ffffn).toString(16).toUpperCase()}`;
}

/** The name that PostgreSQL gives the serialized snapshot taken at `lsn`, in `pg_logical/snapshots`. */
export function snapshotFileName(lsn: Lsn): string {
  return `${formatLsn(lsn).replace('/', '-')}.snap`;
}

/** The further of two positions, either of which may be unknown; null = both are. */
export function furthestKnown(a: Lsn | null, b: Lsn | null): Lsn | null {
  if (a === null || b === null) return a ?? b;
  return maxLsn(a, b);
}

export function minLsn(a: Lsn, b: Lsn): Lsn {
  return a < b ? a : b;
}

export function maxLsn(a: Lsn, b: Lsn): Lsn {
  return a > b ? a : b;
}

/** The furthest of the positions. Those that are unknown are ignored. */
export function maxKnownLsn(known: Lsn, ...others: readonly (Lsn | null | undefined)[]): Lsn {
  let furthest = known;
  for (const other of others) if (other != null && other > furthest) furthest = other;
  return furthest;
}

/** Whether the position is known, and at or beyond `target`. */
export function hasReached(position: Lsn | null | undefined, target: Lsn): boolean {
  return position != null && position >= target;
}

/** Whether the position is known, and beyond `target`. */
export function isPast(position: Lsn | null | undefined, target: Lsn): boolean {
  return position != null && position > target;
}
