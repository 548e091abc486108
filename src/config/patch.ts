import { isMap, ownValue } from './field.ts';

type Tree = Readonly<Record<string, unknown>>;

/**
 * The configuration with one value set. Null deletes the value, and sections that become empty by that. The path is
 * written with dots. What follows `postgresql.parameters.` is one name, because PostgreSQL's settings may contain dots
 * themselves.
 */
export function setInConfig(config: Tree, path: string, value: unknown): Tree {
  const parameters = 'postgresql.parameters.';
  const keys = path.startsWith(parameters)
    ? ['postgresql', 'parameters', path.slice(parameters.length)]
    : path.split('.');
  return setAt(config, keys, value);
}

function setAt(config: Tree, [key = '', ...rest]: readonly string[], value: unknown): Tree {
  const changed = new Map(Object.entries(config));
  const present = ownValue(config, key);
  const next = rest.length === 0 ? value : setAt(isMap(present) ? present : {}, rest, value);
  if (next === null || (rest.length > 0 && isMap(next) && Object.keys(next).length === 0)) changed.delete(key);
  else changed.set(key, next);
  return Object.fromEntries(changed);
}
