// Slots that are declared by a key of their own:
//
//   consul kv put service/shop/config/slots/orders '{"database": "shop", "plugin": "pgoutput"}'
//
// Consul accepts any value, so the agents judge each key here, and answer in `slotkeeper/config_status`. `consul/KEYS.md` has both formats.

import { equal } from '../base/equal.ts';
import { listed } from '../base/listed.ts';
import { onceForEach } from '../base/once.ts';
import type { ClusterKeys, StoredSlotKey } from '../domain/cluster.ts';
import { namesSourceCluster, parseConfigDocument } from '../domain/config-document.ts';
import type { ConfigIssue, KeyVerdict } from '../domain/config-status.ts';
import type { ConfigParts, DynamicConfig } from '../domain/config.ts';
import { slotKeysFolder } from '../domain/slot-key.ts';
import { mostSlots } from '../domain/slot-limit.ts';
import type { DeclaredSlot } from '../domain/slot.ts';
import { missingMembersIn } from './roster.ts';

/** Whether the slot has a key of its own, valid or not. */
export function hasSlotKey({ slotKeys }: ClusterKeys, name: string): boolean {
  return slotKeys.has(slotKeysFolder + name);
}

/** The names of all such slots, sorted. */
export const slotsWithKeys = onceForEach((slotKeys: ClusterKeys['slotKeys']): readonly string[] =>
  [...slotKeys.values()].flatMap(({ name }) => name ?? []).sort(),
);

/** The members that are not known to read slot keys; sorted. A missing member counts until an agent has seen that it does. */
export function olderMembersIn(keys: ClusterKeys): readonly string[] {
  const recorded = keys.configStatus?.value?.olderMembers;
  const present = [...keys.members]
    .filter(([, { session, value }]) => session !== null && value?.extras?.readsSlotKeys !== true)
    .map(([name]) => name);
  const missing = missingMembersIn(keys).map(({ name }) => name);
  return [...present, ...missing.filter((name) => recorded?.includes(name) ?? true)].sort();
}

/** What the slot keys are judged against. */
export interface SlotKeyContext {
  /** The values and the text of the key `config`; null = unknown. */
  readonly document: DynamicConfig | null;
  readonly documentText: string | null;
  /** The declarations from slot keys that were in force so far. */
  readonly before?: ConfigParts['keyed'] | undefined;
}

/** Which slot keys take effect, and why the others do not. */
export function judgeSlotKeys(
  keys: ClusterKeys,
  { document, documentText, before }: SlotKeyContext,
): Pick<ConfigParts, 'keyed' | 'verdicts'> {
  const keyed = new Map<string, DeclaredSlot | null>();
  const verdicts = new Map<string, KeyVerdict>();
  if (keys.slotKeys.size === 0) return { keyed, verdicts };
  const older = olderMembersIn(keys);
  const extras = keys.status?.value?.extras;
  const published = new Set([...(extras?.declared ?? []), ...(extras?.retiring?.keys() ?? [])]);
  const isLimited = [...keys.slotKeys.values()].some(({ clusterType }) => clusterType !== undefined);
  const otherType = isLimited && namesSourceCluster(parseConfigDocument(documentText) ?? {}) ? 'primary' : 'standby';
  const counts = { logical: 0, physical: 0 };
  for (const { type } of document?.slots.values() ?? []) counts[type] += 1;

  const judge = (
    name: string,
    key: StoredSlotKey,
  ): readonly [KeyVerdict['state'], DeclaredSlot | null, ConfigIssue?] => {
    const { slot } = key;
    const inDocument = document?.slots.get(name);
    const wasInForce = (before?.get(name) ?? null) !== null || published.has(name);
    const lastGood = (): DeclaredSlot | null =>
      inDocument === undefined && wasInForce ? (before?.get(name) ?? publishedSlot(keys, name)) : null;
    if (slot === null) return ['rejected', lastGood()];
    if (document === null) return ['pending', null, warning('it takes effect once the key config is valid')];
    if (inDocument !== undefined) {
      return equal(inDocument, slot)
        ? ['accepted', null, warning('the key config also declares this slot; remove one of the two declarations')]
        : ['rejected', null, error('the key config declares this slot differently, and takes precedence')];
    }
    // A declaration that is in force stays in force. Otherwise the return of an older member would start its grace period.
    if (wasInForce) return ['accepted', slot];
    if (older.length > 0)
      return ['pending', null, warning(`it takes effect once the agent is upgraded on ${listed(older, 'and', 5)}`)];
    if (counts[slot.type] >= mostSlots)
      return ['rejected', null, error(`at most ${mostSlots} ${slot.type} slots can be declared`)];
    return ['accepted', slot];
  };

  for (const [path, key] of [...keys.slotKeys].sort(([, a], [, b]) => a.createIndex - b.createIndex)) {
    const { name, modifyIndex, issues } = key;
    if (name === null || key.clusterType === otherType) {
      verdicts.set(path, { state: name === null ? 'rejected' : 'accepted', modifyIndex, issues });
      continue;
    }
    const [state, slot, issue] = judge(name, key);
    keyed.set(name, slot);
    if (slot !== null) counts[slot.type] += 1;
    verdicts.set(path, { state, modifyIndex, issues: issue === undefined ? issues : [issue, ...issues] });
  }
  return { keyed, verdicts };
}

/** The slot as the leader reports it. This replaces the last good declaration for an agent that has started since. */
function publishedSlot({ status }: ClusterKeys, name: string): DeclaredSlot | null {
  const extras = status?.value?.extras;
  const report = extras?.logical.get(name);
  if (report === undefined) return extras?.physical.has(name) === true ? { type: 'physical' } : null;
  const { database, plugin, failover } = report;
  return { type: 'logical', database, plugin, ...(failover ? { failover } : {}) };
}

function warning(message: string): ConfigIssue {
  return { severity: 'warning', message };
}

function error(message: string): ConfigIssue {
  return { severity: 'error', message };
}
