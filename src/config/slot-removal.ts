import { equal } from '../base/equal.ts';
import { type ClusterKeys, removalsIn } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import { hint, textOf } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import type { Removals } from '../domain/slot-drop.ts';
import { slotKeysFolder } from '../domain/slot-key.ts';
import { isMap, ownValue } from './field.ts';
import { setInConfig } from './patch.ts';

// Tells the explicit removal of a slot, a null in a patch, from a declaration that is merely missing.

type Tree = Readonly<Record<string, unknown>>;

/** Where slots are declared. */
const sections = ['slots', 'permanent_slots', 'permanent_replication_slots', 'failover_slots.slots'] as const;

function valueAt(tree: Tree, path: string): unknown {
  return path.split('.').reduce<unknown>((value, key) => (isMap(value) ? ownValue(value, key) : undefined), tree);
}

function namesAt(tree: Tree, section: string): readonly string[] {
  const slots = valueAt(tree, section);
  return isMap(slots) ? Object.keys(slots) : [];
}

/** The slots of `config` that setting this path to null removes by name. */
export function slotsRemovedAt(config: Tree, path: string): readonly string[] {
  return sections.flatMap((section) => {
    if (path === section) return namesAt(config, section);
    return path.startsWith(`${section}.`) && path.lastIndexOf('.') === section.length
      ? [path.slice(section.length + 1)]
      : [];
  });
}

/** The slots that the patch sets to null. */
export function slotsRemovedBy(config: Tree, patch: Tree): readonly string[] {
  return sections.flatMap((section) =>
    valueAt(patch, section) === null
      ? namesAt(config, section)
      : namesAt(patch, section).filter((name) => valueAt(patch, `${section}.${name}`) === null),
  );
}

/**
 * By Patroni's rules, a null that is patched into a missing section declares a physical slot. For a slot that is logical or in
 * its grace period, the operator meant a removal, so that declaration is taken out again.
 */
export function withoutNullDeclarations(patched: Tree, removed: readonly string[], keys: ClusterKeys): Tree {
  const extras = keys.status?.value?.extras;
  return removed
    .filter((name) => extras?.logical.has(name) === true || extras?.retiring?.has(name) === true)
    .flatMap((name) => sections.map((section) => `${section}.${name}`))
    .reduce((config, path) => (valueAt(config, path) === null ? setInConfig(config, path, null) : config), patched);
}

/** The removals to write with the configuration `after`: those of `removed`, and earlier ones that are not carried out yet. */
export function removalsWith(keys: ClusterKeys, after: DynamicConfig | null, removed: readonly string[]): Removals {
  if (after === null) return new Map();
  const before = keys.config?.value ?? null;
  const isDeclared = (name: string): boolean => after.slots.has(name) || keys.slotKeys.has(slotKeysFolder + name);
  const extras = keys.status?.value?.extras;
  const isKnown = (name: string): boolean =>
    before?.slots.has(name) === true ||
    extras?.declared?.includes(name) === true ||
    extras?.retiring?.has(name) === true;
  const fresh = removed.map((name) => [name, extras?.logical.get(name)?.incarnation ?? null] as const);
  return new Map([...removalsIn(keys), ...fresh].filter(([name]) => isKnown(name) && !isDeclared(name)));
}

/** A change of the document. `nulled`: the slots that it sets to null. */
export interface DocumentChange {
  readonly before: Tree;
  readonly after: Tree;
  readonly decoded: DynamicConfig | null;
  readonly nulled: readonly string[];
}

/**
 * Why the change cannot have its effect on a slot that has a key of its own; null = it can. Moving a declaration between the
 * document and the key is allowed. `configKey`: the full name of the key `config`.
 */
export function slotKeyObstacle(
  { slotKeys }: ClusterKeys,
  configKey: string,
  { before, after, decoded, nulled }: DocumentChange,
): string | null {
  const namesIn = (tree: Tree): ReadonlySet<string> => new Set(sections.flatMap((section) => namesAt(tree, section)));
  const [had, has] = [namesIn(before), namesIn(after)];
  for (const { name, slot } of slotKeys.values()) {
    if (name === null || had.has(name)) continue;
    const key = `${configKey}/slots/${name}`;
    if (nulled.includes(name))
      return `slot ${name} is declared by its own key; ${textOf(hint`to remove it, ${step.removeSlotKey(key)}`)}`;
    if (has.has(name) && slot !== null && !equal(decoded?.slots.get(name), slot))
      return `slot ${name} is declared by its own key; to change it, write the key ${key} with consul kv put`;
  }
  return null;
}

/** Whether the document sets nothing. As a replacement it would reset every setting and undeclare every slot. */
export function isEmptyConfig(document: Tree): boolean {
  return Object.values(document).every((value) => value === null);
}
