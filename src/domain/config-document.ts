import { jsonErrorIn } from '../base/json-error.ts';
import { excessOf, excesses, isLargerThan, maxConfigBytes, maxWrittenConfigBytes } from './config-limits.ts';
import { type ConfigIssue, issueText } from './config-status.ts';

/** The JSON object in the key `config`, including everything that slotkeeper does not use. */
export type ConfigDocument = Readonly<Record<string, unknown>>;

/** Why a text is no document. */
export interface NoDocument {
  readonly code: 'config_json' | 'config_type';
  /** The rest of a sentence about the text. */
  readonly error: string;
  readonly issue: ConfigIssue;
}

export function readConfigDocument(marked: string): { readonly document: ConfigDocument } | NoDocument {
  const text = withoutByteOrderMark(marked);
  if (isLargerThan(text, maxConfigBytes)) return noDocument('config_type', excesses.size);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return noJson(text);
  }
  if (!isObject(value)) return noDocument('config_type', 'is not a JSON object');
  const excess = excessOf(value);
  return excess === null ? { document: value } : noDocument('config_type', excess);
}

/** Editors on Windows put this mark before UTF-8 text. */
export function withoutByteOrderMark(text: string): string {
  return text.replace(/^\uFEFF+/, '');
}

function noDocument(code: NoDocument['code'], error: string): NoDocument {
  return { code, error, issue: { severity: 'error', message: `the value ${error}` } };
}

function noJson(text: string): NoDocument {
  if (text.trim() === '') return noDocument('config_json', 'is not JSON: it is empty');
  // Read as UTF-8, such a text has a zero byte beside each ASCII character.
  if (text.slice(0, 4).includes('\0')) return noDocument('config_json', 'is not JSON in UTF-8: it looks like UTF-16');
  const found = jsonErrorIn(text);
  if (found === null) return noDocument('config_json', 'is not JSON: it cannot be parsed');
  const { line, column, expected } = found;
  const issue: ConfigIssue = { severity: 'error', message: `not JSON: expected ${expected}`, line, column };
  return {
    code: 'config_json',
    error: `is not JSON: ${issueText({ ...issue, message: `expected ${expected}` })}`,
    issue,
  };
}

/** Null = not a JSON object, or one that exceeds the limits. A message about that needs the cause from `readConfigDocument`. */
export function parseConfigDocument(text: string | null): ConfigDocument | null {
  const read = text === null ? null : readConfigDocument(text);
  return read !== null && 'document' in read ? read.document : null;
}

/** Whether the document makes this a standby cluster. */
export function namesSourceCluster(document: ConfigDocument): boolean {
  const source = document['standby_cluster'];
  return isObject(source) && ['host', 'port', 'restore_command'].some((key) => holdsAnything(source[key]));
}

/** Whether Patroni takes the value as set. */
export function holdsAnything(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return isObject(value) ? Object.keys(value).length > 0 : Boolean(value);
}

/** Which limit keeps the document from being written to Consul; null = none. */
export function writeObstacle(document: ConfigDocument): string | null {
  return (
    excessOf(document) ?? (isLargerThan(JSON.stringify(document), maxWrittenConfigBytes) ? excesses.written : null)
  );
}

/**
 * Merges `patch` into `document` by Patroni's rules: null removes a key, an object is merged into an object, and
 * anything else replaces the old value.
 */
export function patchConfigDocument(document: ConfigDocument, patch: ConfigDocument): ConfigDocument {
  const merged = new Map(Object.entries(document));
  for (const [key, value] of Object.entries(patch)) {
    const present = merged.get(key);
    if (value === null) merged.delete(key);
    else if (isObject(value) && isObject(present)) merged.set(key, patchConfigDocument(present, value));
    else merged.set(key, value);
  }
  // fromEntries defines fields, where an assignment to `__proto__` would set the prototype.
  return Object.fromEntries(merged);
}

function isObject(value: unknown): value is ConfigDocument {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
