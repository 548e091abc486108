import { jsonErrorIn } from '../base/json-error.ts';
import { excessOf, excesses, isLargerThan, maxConfigBytes, maxWrittenConfigBytes } from './config-limits.ts';

/** The JSON object in the key `config`, including everything that slotkeeper does not use. */
export type ConfigDocument = Readonly<Record<string, unknown>>;

/** The document, or why the text is none, as the rest of a sentence about it. */
export function readConfigDocument(
  text: string,
): { readonly document: ConfigDocument } | { readonly code: 'config_json' | 'config_type'; readonly error: string } {
  if (isLargerThan(text, maxConfigBytes)) return { code: 'config_type', error: excesses.size };
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { code: 'config_json', error: `is not JSON: ${jsonErrorIn(text) ?? 'it cannot be parsed'}` };
  }
  if (!isObject(value)) return { code: 'config_type', error: 'is not a JSON object' };
  const excess = excessOf(value);
  return excess === null ? { document: value } : { code: 'config_type', error: excess };
}

/** Null = not a JSON object, or one that exceeds the limits. */
export function parseConfigDocument(text: string | null): ConfigDocument | null {
  const read = text === null ? null : readConfigDocument(text);
  return read !== null && 'document' in read ? read.document : null;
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
