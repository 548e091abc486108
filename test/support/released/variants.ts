// Small configurations that set one setting to one value, for every setting and many kinds of value.

import { parse, stringify } from 'yaml';
import { fileSettings, managedFileSettings } from '../../../src/config/agent.ts';
import { clusterSettings } from '../../../src/config/dynamic.ts';
import { isMap, type About } from '../../../src/config/field.ts';
import { leadSettings } from '../../../src/config/lead.ts';
import { recordedConfigurations } from './configurations.ts';
import type { Input } from './readers.ts';

export type Path = readonly string[];
export type Place = Input['place'];
export type Mode = 'observe' | 'manage';
export const places: readonly Place[] = ['file', 'cluster'];
export const modes: readonly Mode[] = ['observe', 'manage'];

export const oddValues: readonly unknown[] = [
  ...[null, true, false, -2, -1, 0, 1, 30, 640, 2 ** 40, 1.5],
  ...[
    '',
    'xyzzy',
    'off',
    '30',
    '25MB',
    '5s',
    'two words',
    "it's",
    'a,b',
    '5432,5433',
    'a:b',
    '/a/b',
    'a/b',
    '%(x)s %V',
  ],
  ...['db:5432', 'http://db:8500', 'unix:///a/b', '10.0.0.1', ':5432', '[::1]:5432', '[::1],db:5432'],
  'http://db:8500/v1',
  ...[[], ['xyzzy'], [1], [{ a: 'b' }], {}, { a: 'b' }, { a: { b: [] } }],
];

/** The document that a reader gets; undefined = the package `yaml` alone does not read it. */
export function documentOf({ place, text }: Input): unknown {
  try {
    return place === 'cluster' ? JSON.parse(text) : parse(text, { logLevel: 'error', merge: true });
  } catch {
    return undefined;
  }
}

export function declaredPaths(about: About | undefined, at: Path = []): readonly Path[] {
  return Object.entries(about?.shape ?? {}).flatMap(([key, field]) => {
    const path = [...at, key.replace('.<name>', '')];
    return key.includes('<') && path[0] !== 'slots' ? [] : [path, ...declaredPaths(field.about, path)];
  });
}

/** Stands for every name that users choose, such as that of a slot. */
export const anyKey = 'orders';
const slotLists = /(^|\.)(slots|permanent_(replication_)?slots)$/;
const hasChosenKeys = (at: Path): boolean => slotLists.test(at.join('.')) || at.join('.') === 'bootstrap.users';

function entriesOf(value: unknown, at: Path = []): readonly (readonly [Path, unknown])[] {
  return Object.entries(isMap(value) && at.length < 4 ? value : {}).flatMap(([key, inner]) => {
    const path = [...at, hasChosenKeys(at) ? anyKey : key];
    return /^\w+$/.test(key) ? [[path, inner] as const, ...entriesOf(inner, path)] : [];
  });
}

/** Every setting that is declared today or occurs in a recorded configuration, with some of the values that it has there. */
export function settingsAt(place: Place): readonly { readonly path: Path; readonly values: readonly unknown[] }[] {
  const declared = place === 'file' ? [fileSettings, managedFileSettings] : [clusterSettings, leadSettings.about];
  const values = new Map(
    declared.flatMap((about) => declaredPaths(about)).map((path) => [path.join('.'), new Set<string>()]),
  );
  if (place === 'cluster')
    for (const slots of ['slots', 'failover_slots.slots', 'permanent_slots', 'permanent_replication_slots']) {
      values.set(slots, new Set());
      for (const key of ['', '.type', '.database', '.plugin', '.failover', '.cluster_type', '.publications'])
        values.set(`${slots}.${anyKey}${key}`, new Set());
    }
  for (const input of recordedConfigurations().filter((it) => it.place === place))
    for (const [path, value] of entriesOf(documentOf(input))) {
      const seen = values.get(path.join('.')) ?? new Set();
      values.set(path.join('.'), isMap(value) || seen.size >= 12 ? seen : seen.add(JSON.stringify(value)));
    }
  return [...values].map(([name, seen]) => ({
    path: name.split('.'),
    values: [...seen].map((text): unknown => JSON.parse(text)),
  }));
}

function withValue(section: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value;
  const others = isMap(section) ? section : {};
  return { ...others, [key]: withValue(Object.hasOwn(others, key) ? others[key] : null, rest, value) };
}

const slot = { database: 'shop', plugin: 'pgoutput' };

/** The smallest valid configuration, with `value` at `path`. */
export function variant(place: Place, ha: Mode, path: Path, value: unknown): Input {
  const file = { scope: 'shop', name: 'alpha', ha, consul: {}, postgresql: { data_dir: '/srv/data' } };
  const base = place === 'file' ? file : { ttl: 30 };
  const inSlot = path[1] === 'users' ? -1 : path.indexOf(anyKey);
  const document = withValue(inSlot < 0 ? base : withValue(base, path.slice(0, inSlot + 1), slot), path, value);
  return place === 'cluster'
    ? { place, ha, text: JSON.stringify(document) }
    : { place, env: {}, text: stringify(document, { aliasDuplicateObjects: false }) };
}

export interface Variant {
  readonly path: Path;
  readonly value: unknown;
  readonly ha: Mode;
  readonly input: Input;
}

/** Each setting with every `step`th value, and with a stray key that resembles it. */
export function* variants(step: number): Generator<Variant> {
  let count = 0;
  for (const place of places)
    for (const { path, values } of settingsAt(place))
      for (const ha of modes) {
        for (const value of [...oddValues, ...values])
          if (count++ % step === 0) yield { path, value, ha, input: variant(place, ha, path, value) };
        const stray = [...path.slice(0, -1), `${path.at(-1) ?? ''}d`];
        yield { path: stray, value: 'xyzzy', ha, input: variant(place, ha, stray, 'xyzzy') };
      }
}
