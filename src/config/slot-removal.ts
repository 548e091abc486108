import { type ClusterKeys, removalsIn } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { Removals } from '../domain/slot-drop.ts';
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
  const extras = keys.status?.value?.extras;
  const isKnown = (name: string): boolean =>
    before?.slots.has(name) === true ||
    extras?.declared?.includes(name) === true ||
    extras?.retiring?.has(name) === true;
  const fresh = removed.map((name) => [name, extras?.logical.get(name)?.incarnation ?? null] as const);
  return new Map([...removalsIn(keys), ...fresh].filter(([name]) => isKnown(name) && !after.slots.has(name)));
}

/** Whether the document sets nothing. As a replacement it would reset every setting and undeclare every slot. */
export function isEmptyConfig(document: Tree): boolean {
  return Object.values(document).every((value) => value === null);
}
