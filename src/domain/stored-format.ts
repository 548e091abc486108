import { upgradeAdvice } from './hints/plain.ts';
import type { Problem } from './problem.ts';

/**
 * The version of each stored format that this release writes, which is also the newest that it reads. An optional field
 * that older agents may ignore or drop needs no new version. See docs/upgrade-slotkeeper.md.
 */
export const formatVersions = {
  member: 1,
  /** Version 1 is written too, see `isCompactStatusWanted`. */
  status: 2,
  slotHistory: 1,
  roster: 1,
  leaderHistory: 1,
  terms: 1,
  removals: 1,
  slotRequests: 1,
  configStatus: 1,
  lease: 1,
  ledger: 1,
  slotNotes: 1,
  term: 1,
  scope: 1,
  workingSettings: 1,
  copyIntent: 1,
  startEnvironment: 1,
  unfinished: 1,
  layout: 1,
  upgrade: 1,
  guard: 1,
  holder: 1,
  walSkip: 1,
  drills: 1,
} as const satisfies Readonly<Record<string, number>>;

export type StoredFormat = keyof typeof formatVersions;

/** A stored document that this release must neither interpret nor replace. */
export interface NewerFormat {
  readonly format: StoredFormat;
  /** Where it is, for messages: a path, a key, or a place in the WAL. */
  readonly place: string;
  /** Null = the marker is not a version number. */
  readonly version: number | null;
}

/** The document with its version as the first field. */
export function stamped<T extends object>(format: StoredFormat, document: T): T & { readonly format_version: number } {
  return { format_version: formatVersions[format], ...document };
}

/**
 * Checks the version of parsed JSON; null = this release can read it. The marker is at the top, in the `slotkeeper` part
 * of a key shared with Patroni, or in the entries of a list. A document without one has version 1.
 */
export function newerFormatOf(format: StoredFormat, document: unknown, place: string): NewerFormat | null {
  const parts: readonly unknown[] = Array.isArray(document) ? document : [document, fieldIn(document, 'slotkeeper')];
  for (const part of parts) {
    const marker = fieldIn(part, 'format_version') ?? 1;
    const version = typeof marker === 'number' && Number.isSafeInteger(marker) && marker >= 1 ? marker : null;
    if (version === null || version > formatVersions[format]) return { format, place, version };
  }
  return null;
}

/** The same for text. Invalid JSON is damage, not a newer version, and is left to the format's own reader. */
export function newerFormatIn(format: StoredFormat, text: string, place: string): NewerFormat | null {
  // Large keys change every second, so they are parsed a second time only if a marker is not a known version.
  if (!new RegExp(`"format_version"\\s*:(?!\\s*[1-${formatVersions[format]}]\\s*[,}])`).test(text)) return null;
  try {
    return newerFormatOf(format, JSON.parse(text), place);
  } catch {
    return null;
  }
}

/** `JSON.parse` for a stored document. Throws NewerFormatError, or SyntaxError. */
export function parseStored(format: StoredFormat, text: string, place: string): unknown {
  const document: unknown = JSON.parse(text);
  const newer = newerFormatOf(format, document, place);
  if (newer !== null) throw new NewerFormatError(newer);
  return document;
}

export function describeNewer({ format, place, version }: NewerFormat): string {
  const found = version === null ? 'an unknown format version' : `format version ${version}`;
  return `${place} has ${found}, but this slotkeeper supports only up to version ${formatVersions[format]}`;
}

export class NewerFormatError extends Error {
  override readonly name = 'NewerFormatError';

  constructor(newer: NewerFormat) {
    super(`${describeNewer(newer)}; ${upgradeAdvice}`);
  }
}

export function newerFormatProblem(newer: NewerFormat): Problem {
  return {
    code: 'format_too_new',
    subject: newer.format,
    severity: 'error',
    what: describeNewer(newer),
    fix: upgradeAdvice,
  };
}

/** The key under which a newer file of this format is kept in `View.reported`. */
export function newerFileKey(format: StoredFormat): string {
  return `format_too_new:${format}`;
}

function fieldIn(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>)[name] : undefined;
}
