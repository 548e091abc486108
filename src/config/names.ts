import { resolve } from 'node:path';
import { templatePrefix } from '../domain/template.ts';
import { parsed, text, wrong, type Field } from './field.ts';

/** A segment of a Consul key; it also stands in URLs and on terminals. */
export function segment(what: string): Field<string> {
  const allowed = `${what}: 1 to 128 characters, without slashes, control characters, or leading or trailing spaces`;
  return text(allowed, isSegment);
}

/** A scope may have several segments, as in `15/main`. */
export function scopeName(what: string): Field<string> {
  const allowed = `${what}: 1 to 128 characters, without control characters, or leading or trailing slashes or spaces`;
  return text(allowed, (raw) => /^.{1,128}$/su.test(raw) && raw.split('/').every(isSegment));
}

function isSegment(raw: string): boolean {
  return /^(?!\s)[^/\p{Cc}]{1,128}(?<!\s)$/u.test(raw) && raw !== '.' && raw !== '..';
}

/** Names separated by slashes; leading and trailing slashes are ignored, as in Patroni's `/service/`. */
export const namespace: Field<string> = (value, place) => {
  const read = text('names separated by slashes', (raw) => !/\p{Cc}/u.test(raw))(value, place);
  return read === wrong
    ? wrong
    : read
        .split('/')
        .filter((part) => part !== '')
        .join('/');
};

/** Why a slot cannot be declared or followed under such a name. */
export const reservedSlotName = `names that begin with ${templatePrefix} are reserved for slotkeeper`;

/** A path; a relative one begins at the directory in which the agent was started, as in Patroni. */
export const filePath: Field<string> = parsed('a path', (raw) =>
  raw === '' || raw.includes('\0') ? undefined : resolve(raw),
);
