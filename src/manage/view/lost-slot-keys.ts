import { onceForEach } from '../../base/once.ts';
import type { ClusterKeys, StoredSlotKey } from '../../domain/cluster.ts';
import { parseConfigDocument, writeObstacle } from '../../domain/config-document.ts';
import type { ConfigDecoder } from '../../domain/config.ts';
import { decodeSlotKey, slotKeysFolder } from '../../domain/slot-key.ts';
import type { View } from '../../turn/view.ts';

// A slot key that disappears alone was deleted. One that disappears with other keys was lost, as after `consul kv delete -recurse`
// or a restore of Consul. It stays in force, and the agents write it again.

export function isLostKey({ modifyIndex }: StoredSlotKey): boolean {
  return modifyIndex === 0;
}

/** The keys that were read, with the slot keys that Consul has lost. */
export function withLostSlotKeys(before: ClusterKeys | null, read: ClusterKeys): ClusterKeys {
  if (before === null || before.slotKeys === read.slotKeys) return read;
  const isLoss = hasLostKeys(before, read);
  const lost = [...before.slotKeys].filter(([, key]) => key.name !== null && (isLoss || isLostKey(key)));
  return withMissing(read, lost);
}

function hasLostKeys(before: ClusterKeys, read: ClusterKeys): boolean {
  const was = before.configStatus;
  const is = read.configStatus;
  if (was !== null && (is?.createIndex !== was.createIndex || is.modifyIndex < was.modifyIndex)) return true;
  return (['config', 'initialize'] as const).some((name) => before[name] !== null && read[name] === null);
}

function withMissing(
  keys: ClusterKeys,
  known: readonly (readonly [string, Omit<StoredSlotKey, 'createIndex' | 'modifyIndex'>])[],
): ClusterKeys {
  const missing = known
    .filter(([path]) => !keys.slotKeys.has(path))
    .map(([path, key]) => [path, { ...key, createIndex: 0, modifyIndex: 0 }] as const);
  return missing.length === 0 ? keys : { ...keys, slotKeys: new Map([...keys.slotKeys, ...missing]) };
}

/** The field of the saved configuration that holds the slot keys. Patroni ignores it, and older agents only warn about it. */
const savedField = 'slotkeeper_slot_keys';

/** The text that a managing agent saves in its data directory: the document, and the slot keys if there are any. */
export function savedTextOf(text: string, keys: ClusterKeys | null): string {
  return keys === null || keys.slotKeys.size === 0 ? text : combinerOf(keys.slotKeys)(text);
}

/** Every turn asks, so the last result is kept. */
const combinerOf = onceForEach((slotKeys: ClusterKeys['slotKeys']): ((text: string) => string) => {
  const values = [...slotKeys.values()].flatMap(({ name, text }) => (name === null ? [] : [[name, text] as const]));
  let last: { readonly text: string; readonly combined: string } | null = null;
  return (text) => {
    if (last?.text !== text) {
      const document = { ...parseConfigDocument(text), [savedField]: Object.fromEntries(values) };
      last = { text, combined: writeObstacle(document) === null ? JSON.stringify(document) : text };
    }
    return last.combined;
  };
});

/** The reverse of `savedTextOf`. */
export function splitSavedText(saved: string | null): {
  readonly text: string | null;
  readonly slotKeys: ReadonlyMap<string, string>;
} {
  const { [savedField]: field, ...document } = parseConfigDocument(saved) ?? {};
  if (typeof field !== 'object' || field === null) return { text: saved, slotKeys: new Map() };
  const entries = Object.entries(field).flatMap(([name, text]: [string, unknown]) =>
    typeof text === 'string' ? [[slotKeysFolder + name, text] as const] : [],
  );
  return { text: JSON.stringify(document), slotKeys: new Map(entries) };
}

/** The saved slot keys count as lost if the agent finds at its start that Consul has lost the key `config`. */
export function withSavedSlotKeys(view: View, decode: ConfigDecoder | null): View {
  const { keys } = view.consul;
  if (view.savedSlotKeys === undefined || keys === null || decode === null) return view;
  const { savedSlotKeys, ...rest } = view;
  if (keys.config !== null) return rest;
  const saved = [...savedSlotKeys].map(([path, text]) => [path, decodeSlotKey(path, text, decode)] as const);
  return { ...rest, consul: { ...view.consul, keys: withMissing(keys, saved) } };
}
