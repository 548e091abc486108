// The limits of a configuration, whether it comes from a file, Consul, a command or the REST API.

/** Consul's default limit for a value. */
export const maxConfigBytes = 512 * 1_024;
/** A Consul transaction holds 512 KiB with its values in base64, and needs room for its other operations. */
export const maxWrittenConfigBytes = 376 * 1_024;
/** Recursion over a deeper document could exhaust the stack. */
export const maxConfigDepth = 64;
/** Members of all objects and lists together. */
export const maxConfigEntries = 50_000;

/** Each completes a sentence whose subject is the document. */
export const excesses = {
  size: `is larger than the limit of ${maxConfigBytes / 1_024} KiB`,
  written: `is larger, as JSON, than the limit of ${maxWrittenConfigBytes / 1_024} KiB for a write to Consul`,
  depth: `is nested more than ${maxConfigDepth} levels deep`,
  entries: `has more than the limit of ${maxConfigEntries} keys and list entries`,
} as const;

/** Whether the text takes more than `bytes` in UTF-8. */
export function isLargerThan(text: string, bytes: number): boolean {
  return text.length > bytes || (text.length * 3 > bytes && new TextEncoder().encode(text).length > bytes);
}

/** Which limit a parsed document exceeds; null = none. */
export function excessOf(document: unknown): string | null {
  let entries = 0;
  let level = [document].filter(isCollection);
  for (let depth = 1; level.length > 0; depth += 1) {
    if (depth > maxConfigDepth) return excesses.depth;
    const members = level.flatMap((collection): unknown[] => Object.values(collection));
    entries += members.length;
    if (entries > maxConfigEntries) return excesses.entries;
    level = members.filter(isCollection);
  }
  return null;
}

function isCollection(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
