import { gunzipSync, gzipSync } from 'node:zlib';
import { type Complain, isObject, type Json, type JsonObject, parseJson, textField } from './reading.ts';

/** A transaction holds 512 KiB with its values in base64. This leaves room for its other operations. */
export const mostValueBytes = 376 * 1024;

const packedField = 'slotkeeper_gzip';
const mostUnpackedBytes = 16 * 1024 * 1024;

/** The document as JSON. If that is larger than `mostBytes`, `fields` move into one compressed field. */
export function packedText(document: object, fields: readonly string[], mostBytes: number = mostValueBytes): string {
  const plain = JSON.stringify(document);
  if (Buffer.byteLength(plain) <= mostBytes) return plain;
  const entries = Object.entries(document);
  const moved = Object.fromEntries(entries.filter(([name]) => fields.includes(name)));
  const kept = Object.fromEntries(entries.filter(([name]) => !fields.includes(name)));
  return JSON.stringify({ ...kept, [packedField]: gzipSync(JSON.stringify(moved)).toString('base64') });
}

/** The document with its compressed fields restored. Undefined, after a complaint, if they are damaged: they are not absent. */
export function unpacked(document: Json | undefined, complain: Complain): Json | undefined {
  if (!isObject(document) || !Object.hasOwn(document, packedField)) return document;
  const fields = fieldsIn(textField(document, packedField, complain) ?? '', complain);
  if (fields !== null) return { ...document, ...fields };
  complain(packedField, 'damaged', 'a JSON object of at most 16 MiB, compressed with gzip, in base64');
  return undefined;
}

function fieldsIn(packed: string, complain: Complain): JsonObject | null {
  try {
    const text = gunzipSync(Buffer.from(packed, 'base64'), { maxOutputLength: mostUnpackedBytes }).toString();
    const fields = parseJson(text, complain, 'an object', mostUnpackedBytes);
    return isObject(fields) ? fields : null;
  } catch {
    return null;
  }
}
