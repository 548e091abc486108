import { readInteger } from '../base/integer.ts';
import { shorten } from '../base/printable.ts';
import { hidden, redactAddress } from '../base/redact.ts';
import { truthOf } from '../base/truth.ts';
import { nearest } from '../base/nearest.ts';
import { isSafeguard } from './safeguards.ts';

/**
 * A small language in which a configuration is declared once: what each value may be, how it is read, and what is said
 * when it is wrong. Every field reads on after a mistake, so that all mistakes are reported at once. (A validation
 * library does this too, at the price of 4 MiB in every agent.)
 */

/** One thing that is wrong in a document, was put right while reading (`adjusted`), or is of no use (`unused`). */
export interface Finding {
  readonly kind: 'missing' | 'type' | 'value' | 'unknown_key' | 'unsupported' | 'adjusted' | 'unused';
  /** From the root of the document; list positions are decimal numbers. */
  readonly path: readonly string[];
  /** The value that was found, shortened and without secrets; null = there is none. */
  readonly found: string | null;
  /** The allowed values; for `adjusted`, the value that is used instead; for `unsupported`, a sentence that says so. */
  readonly allowed: string;
  /** Why, where `allowed` does not say it. */
  readonly note?: string;
  /** The known key that an unknown one resembles. */
  readonly meant?: string;
  /** The value that is used instead of an invalid one. It makes the finding a warning. */
  readonly used?: string;
  /** The ignored key declares a slot or a safeguard, so only part of the configuration is in effect. */
  readonly isMissed?: true;
  /** Patroni obeys the ignored key, and commits are less safe without it. */
  readonly weakensCommits?: true;
  /** The setting that restores the protection which the ignored key gave. */
  readonly replacement?: { readonly path: string; readonly value: string };
}

/** The position of a field in the document, and the function that takes its findings. */
export interface Place {
  readonly path: readonly string[];
  /** Nothing found here may be shown. */
  readonly secret: boolean;
  readonly report: (finding: Finding) => void;
}

/** The result of reading something that is wrong, after it was reported. */
export const wrong = Symbol('wrong');

/** The description of a field, for people who write configurations. */
export interface About {
  /** What the setting is for. */
  readonly says?: string;
  /** What may stand there. */
  readonly allowed?: string;
  /** The default, in words if the value alone does not explain it. */
  readonly fallback?: unknown;
  /** Its value is never shown. */
  readonly isSecret?: boolean;
  /** It takes effect only if slotkeeper leads (`ha: manage`). */
  readonly isForLeading?: boolean;
  /** Of an object: its keys. */
  readonly shape?: Readonly<Record<string, Field<unknown>>>;
}

/** The fallback of what must be there. */
export const required = 'must be given';

/** Reads one value; undefined and null mean that it is absent. */
export type Field<T> = ((value: unknown, place: Place) => T | typeof wrong) & { readonly about?: About };

/** A field that reads with `read`, and has the description `about`. */
export function described<T>(read: (value: unknown, place: Place) => T | typeof wrong, about: About): Field<T> {
  return Object.assign((value: unknown, place: Place) => read(value, place), { about });
}

/** The field with its purpose; `about` overrides what the field says of itself. */
export function setting<T>(says: string, field: Field<T>, about: About = {}): Field<T> {
  return described(field, { ...field.about, ...about, says });
}

/** Reads with `field`, and converts the result with `make`. Says of itself what `field` does. */
export function transform<T, U>(field: Field<T>, make: (read: T, place: Place) => U | typeof wrong): Field<U> {
  return described<U>((value, place) => {
    const read = field(value, place);
    return read === wrong ? wrong : make(read, place);
  }, field.about ?? {});
}

/** A section: absent is the same as empty. */
export function section<T>(field: Field<T>): Field<T> {
  return described<T>((value, place) => field(value ?? {}, place), field.about ?? {});
}

export type Shape<T> = { readonly [K in keyof T]: Field<T[K]> };

/**
 * Keys that the shape does not have. `refuse`: they are mistakes. `tell`: they are reported as unused, or as unknown if they
 * resemble a known name; the object is still read, unless a safeguard would be lost. `leave`: somebody else reads them.
 */
export type UnknownKeys = 'refuse' | 'tell' | 'leave';

export function child(place: Place, key: string): Place {
  return { ...place, path: [...place.path, key] };
}

/** Reports a value that is wrong. */
export function refuse(place: Place, kind: Finding['kind'], value: unknown, allowed: string): typeof wrong {
  const found = isAbsent(value) ? null : place.secret ? hidden : describeValue(value);
  place.report({ kind, path: place.path, found, allowed });
  return wrong;
}

/** Reports something that is not a section. The value is not shown, because it may well be a password. */
export function refuseSection(place: Place, value: unknown, allowed: string): typeof wrong {
  place.report({ kind: 'type', path: place.path, found: nameType(value), allowed });
  return wrong;
}

export function isAbsent(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}

export function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Templates write `[]` and `{}` for an empty list and for an empty section alike. */
export function isEmptyCollection(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}

function isScalar(value: unknown): value is string | number | boolean {
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
}

/** A key's own value: never something that the prototype has. */
export function ownValue(map: Readonly<Record<string, unknown>>, key: string): unknown {
  return Object.hasOwn(map, key) ? map[key] : undefined;
}

/** The value at a path of keys; undefined = there is none. */
export function valueAt(root: unknown, path: readonly string[]): unknown {
  return path.reduce((at, key) => (isMap(at) ? ownValue(at, key) : undefined), root);
}

/**
 * Absent becomes `fallback`. So does an empty string that the field has no meaning for, which is how templates leave a setting
 * out. A setting that defaults to true is the exception, because Patroni reads an empty string as false.
 */
export function optional<T, const F>(field: Field<T>, fallback: F): Field<T | F> {
  const isUnset = (value: unknown, place: Place): boolean =>
    isAbsent(value) ||
    (value === '' && fallback !== true && field(value, { ...place, report: () => undefined }) === wrong);
  return described<T | F>((value, place) => (isUnset(value, place) ? fallback : field(value, place)), {
    ...field.about,
    fallback,
  });
}

/** Nothing that is found here, or below, is ever shown. */
export function secret<T>(field: Field<T>): Field<T> {
  return described((value, place) => field(value, { ...place, secret: true }), { ...field.about, isSecret: true });
}

/** A known setting that slotkeeper does not use. */
export const unused: Field<null> = (value, place) => {
  if (!isAbsent(value)) place.report({ kind: 'unused', path: place.path, found: null, allowed: 'nothing' });
  return null;
};

/** Anything: other programs read it. */
export const anything: Field<null> = () => null;

/** Something that exists elsewhere but not here: absent is the only right value. */
export function unsupported(why: string): Field<null> {
  return (value, place) => {
    if (isAbsent(value)) return null;
    place.report({ kind: 'unsupported', path: place.path, found: 'set', allowed: why });
    return wrong;
  };
}

/** A text. Numbers and truth values are taken as they were written, because YAML also reads unquoted texts as such. */
export function text(allowed: string, accepts: (text: string) => boolean = (it) => it !== ''): Field<string> {
  return described<string>(
    (value, place) => {
      if (isAbsent(value)) return refuse(place, 'missing', value, allowed);
      if (!isScalar(value)) return refuse(place, 'type', value, allowed);
      const read = String(value);
      return accepts(read) ? read : refuse(place, 'value', value, allowed);
    },
    { allowed },
  );
}

/** A text that a function reads; undefined from it = not allowed. */
export function parsed<T>(allowed: string, parse: (text: string) => T | undefined): Field<T> {
  const field = text(allowed, () => true);
  return described<T>(
    (value, place) => {
      const read = field(value, place);
      return read === wrong ? wrong : (parse(read) ?? refuse(place, 'value', value, allowed));
    },
    { allowed },
  );
}

export function choice<T extends string>(...values: readonly T[]): Field<T> {
  const allowed = `one of ${values.join(', ')}`;
  return described<T>(
    (value, place) => {
      if (isAbsent(value)) return refuse(place, 'missing', value, allowed);
      return values.find((it) => it === value) ?? refuse(place, 'value', value, allowed);
    },
    { allowed },
  );
}

/** True and false in every form that Patroni takes. */
export const bool: Field<boolean> = described<boolean>(
  (value, place) => {
    const truth = truthOf(value);
    if (truth !== null) return truth;
    return refuse(place, isAbsent(value) ? 'missing' : 'value', value, 'true or false (also on/off, yes/no, 1/0)');
  },
  { allowed: 'true or false' },
);

/** A whole number, also as text, and in hexadecimal as Patroni takes it. */
export function integer(min: number, max: number): Field<number> {
  const allowed = `a whole number from ${min} to ${max}`;
  return described<number>(
    (value, place) => {
      if (isAbsent(value)) return refuse(place, 'missing', value, allowed);
      const read = readInteger(value);
      if (read === undefined) return refuse(place, 'type', value, allowed);
      return read >= min && read <= max ? read : refuse(place, 'value', value, allowed);
    },
    { allowed: max === Number.MAX_SAFE_INTEGER ? `a whole number, at least ${min}` : allowed },
  );
}

export { readInteger };

export function list<T>(item: Field<T>, allowed: string): Field<readonly T[]> {
  return described<readonly T[]>(
    (value, place) => {
      if (isAbsent(value)) return refuse(place, 'missing', value, allowed);
      if (isEmptyCollection(value)) return [];
      if (!Array.isArray(value)) return refuse(place, 'type', value, allowed);
      const read: T[] = [];
      for (const [index, it] of value.entries()) {
        const part = item(it, child(place, String(index)));
        if (part !== wrong) read.push(part);
      }
      return read.length === value.length ? read : wrong;
    },
    { allowed },
  );
}

/** An object with fixed keys. */
export function object<T extends object>(shape: Shape<T>, unknownKeys: UnknownKeys): Field<T> {
  const names = Object.keys(shape) as (keyof T & string)[];
  const read = (given: unknown, place: Place): T | typeof wrong => {
    const value = isEmptyCollection(given) ? {} : given;
    if (isAbsent(value)) return refuse(place, 'missing', value, 'an object');
    if (!isMap(value)) return refuseSection(place, value, 'an object');
    const found: Partial<T> = {};
    let flawed = false;
    for (const name of names) {
      const part = shape[name](ownValue(value, name), child(place, name));
      if (part === wrong) flawed = true;
      else found[name] = part;
    }
    for (const key of Object.keys(value)) {
      if (unknownKeys === 'leave' || names.some((name) => name === key)) continue;
      const near = nearest(key, names);
      const losesSafeguard = near !== null && isAbsent(ownValue(value, near)) && isSafeguard([...place.path, near]);
      if (unknownKeys === 'refuse' || losesSafeguard) flawed = true;
      place.report({
        kind: unknownKeys === 'refuse' || near !== null ? 'unknown_key' : 'unused',
        path: child(place, key).path,
        found: null,
        allowed: names.join(', '),
        ...(near === null ? {} : { meant: near, note: `did you mean ${near}?` }),
      });
    }
    return flawed ? wrong : (found as T);
  };
  return described(read, { shape });
}

function nameType(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === 'string') return 'a string';
  if (typeof value === 'number') return 'a number';
  return typeof value === 'boolean' ? 'true or false' : 'an object';
}

/** A value in a few words. The inside of objects and lists is never shown: it may hold a secret. */
export function describeValue(value: unknown): string {
  if (!isScalar(value)) return nameType(value);
  if (typeof value !== 'string') return String(value);
  return `"${shorten(redactAddress(value))}"`;
}
