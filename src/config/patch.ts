import { equal } from '../base/equal.ts';
import { isMap, ownValue } from './field.ts';

type Tree = Readonly<Record<string, unknown>>;
/** From the present value, or undefined, to the next one; null = delete it. */
type Change = (present: unknown) => unknown;

/**
 * The configuration with one value set. Null deletes the value, and sections that become empty by that. The path is
 * written with dots, and a number in it selects an entry of a list. What follows `postgresql.parameters.` is one name, because
 * PostgreSQL's settings may contain dots themselves. A path that ends in `+` or `-` adds the value to a list or removes it, as
 * in `--set path+=value`; this throws if the setting is not a list.
 */
export function setInConfig(config: Tree, path: string, value: unknown): Tree {
  const [, setting = '', operator = ''] = /^(.*?)\s*([+-]?)$/s.exec(path) ?? [];
  const parameters = 'postgresql.parameters.';
  const keys = setting.startsWith(parameters)
    ? ['postgresql', 'parameters', setting.slice(parameters.length)]
    : setting.split('.');
  return changeSection(config, keys, operator === '' ? () => value : listChange(setting, operator, value));
}

function listChange(setting: string, operator: string, value: unknown): Change {
  if (value === null) throw new Error(`${setting}${operator}= needs an entry of the list; nothing was written`);
  const entries: readonly unknown[] = Array.isArray(value) ? value : [value];
  const isIn = (list: readonly unknown[], entry: unknown): boolean =>
    list.some((other) => equal(withoutNulls(other), withoutNulls(entry)));
  return (present) => {
    if (present != null && !Array.isArray(present))
      throw new Error(`${setting} is not a list, so ${operator}= cannot change it; use = to set the whole value`);
    const list: readonly unknown[] = present ?? [];
    const next =
      operator === '+'
        ? [...list, ...entries.filter((entry) => !isIn(list, entry))]
        : list.filter((entry) => !isIn(entries, entry));
    if (next.length === list.length) return present ?? null;
    return next.length === 0 ? null : next;
  };
}

/** A field that is null means the same as one that is omitted. */
function withoutNulls(entry: unknown): unknown {
  return isMap(entry) ? Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== null)) : entry;
}

function changeSection(section: Tree, [key = '', ...rest]: readonly string[], change: Change): Tree {
  const changed = new Map(Object.entries(section));
  const next = changeValue(ownValue(section, key), rest, change);
  if (next === null) changed.delete(key);
  else changed.set(key, next);
  return Object.fromEntries(changed);
}

function changeValue(present: unknown, keys: readonly string[], change: Change): unknown {
  const [key, ...rest] = keys;
  if (key === undefined) return change(present);
  if (Array.isArray(present) && /^\d+$/.test(key) && Number(key) < present.length) {
    const list: readonly unknown[] = present;
    const entry = changeValue(list[Number(key)], rest, change);
    const next = list.flatMap((other, at) => (at !== Number(key) ? [other] : entry === null ? [] : [entry]));
    return next.length === 0 ? null : next;
  }
  const section = changeSection(isMap(present) ? present : {}, keys, change);
  if (Object.keys(section).length > 0) return section;
  // Deleting something that a list does not contain must not delete the list.
  return Array.isArray(present) && present.length > 0 ? present : null;
}
