import { onceForEach } from '../../base/once.ts';
import { invalidSlotsIn, isCurrentIn, isOnDefaults } from '../../cluster/config.ts';
import { removalsIn, type StatusExtras } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { RetiringSlot } from '../../domain/slot-drop.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { isOutdated } from '../../turn/snapshot-restore.ts';
import type { Memory, View } from '../../turn/view.ts';

// The grace period of a slot that the configuration no longer asks for. Its start is kept in the key `status`, so that it
// survives agent restarts and failovers.

export interface Retirement extends RetiringSlot {
  readonly untilWallMs: number;
  /** Why the protection has ended; null = the slot is still protected. */
  readonly ended: 'removed_explicitly' | 'grace_expired' | null;
}

/** What any leader published last; null = not known. */
export function lastPublished({ consul, memory }: View): StatusExtras | null {
  return (memory.lastStatus ?? consul.keys?.status?.value)?.extras ?? null;
}

/** Whether the configuration in force is the one in Consul now. An unreadable or unread one may declare the slot again. */
export function isConfigCurrent(view: View): boolean {
  const { contact, keys } = view.consul;
  return contact.kind === 'good' && isCurrentIn(keys, view.config) && !isOutdated(view, 'config');
}

/** The slots whose entries in the key `config` are invalid. None of them counts as undeclared. */
export function invalidSlots({ consul }: View): ReadonlySet<string> {
  return invalidSlotsIn(consul.keys);
}

/** Tells a logical slot from earlier and later ones of its name. */
export function incarnationOf(
  memory: Memory,
  slot: { readonly name: string; readonly confirmedFlushLsn: Lsn | null },
): Lsn {
  const published = memory.lastStatus?.extras?.logical.get(slot.name)?.incarnation;
  return memory.firstPositions.get(slot.name) ?? published ?? slot.confirmedFlushLsn ?? 0n;
}

/** The grace period of a slot that nothing asks for. `incarnation`: null for a physical slot. */
export function retirementOf(view: View, config: DynamicConfig, name: string, incarnation: Lsn | null): Retirement {
  const before = lastPublished(view);
  const isSameSlot = (before?.logical.get(name)?.incarnation ?? null) === incarnation;
  const sinceWallMs = (isSameSlot ? before?.retiring?.get(name)?.sinceWallMs : undefined) ?? Math.floor(view.nowWallMs);
  const untilWallMs = sinceWallMs + config.failoverSlots.removalGraceSeconds * 1_000;
  const period = { type: incarnation === null ? 'physical' : 'logical', sinceWallMs, untilWallMs } as const;
  if (!isConfigCurrent(view) || invalidSlots(view).has(name)) return { ...period, ended: null };
  if (isRemoved(view, name, incarnation)) return { ...period, ended: 'removed_explicitly' };
  // An invalid entry may be this slot's, under a mistyped name.
  if (invalidSlots(view).size > 0) return { ...period, ended: null };
  return { ...period, ended: view.nowWallMs >= untilWallMs && !config.pause ? 'grace_expired' : null };
}

function isRemoved({ consul: { keys }, ledger }: View, name: string, incarnation: Lsn | null): boolean {
  const removed = keys === null ? undefined : removalsIn(keys).get(name);
  // The agent creates a later slot of this name only for a new declaration, which cancels the removal.
  return removed === incarnation || (removed === null && ledger?.slots.get(name)?.made === true);
}

/** Whether the leader last published the slot as declared, or as in its grace period. */
export function wasAskedFor(view: View, name: string): boolean {
  const before = lastPublished(view);
  return before !== null && asksFor(before, name);
}

function asksFor(status: StatusExtras, name: string): boolean {
  return declaredIn(status).has(name) || status.retiring?.has(name) === true;
}

/** Once `status` has the finished slot and its declaration or grace period, every later leader knows why the slot exists. */
export function justCreatedAfter(names: ReadonlySet<string>, status: StatusExtras | null): ReadonlySet<string> {
  if (names.size === 0 || status === null) return names;
  return new Set(names.values().filter((name) => !status.logical.has(name) || !asksFor(status, name)));
}

/**
 * Whether the slot stays as it is although nothing in force declares it. Its key may be invalid or pending. Or slotkeeper made it
 * under a configuration that Consul has lost without a trace, which is no removal.
 */
export function isKeptUndeclared(view: View, config: DynamicConfig, name: string): boolean {
  if (config.parts?.keyed.has(name) === true) return true;
  // A creation waits for running transactions. A declaration that is deleted meanwhile has left no trace in `status` either.
  if (view.memory.justCreated.has(name)) return false;
  return !mandateOf(view.self).restoresConfig && isOnDefaults(config) && !wasAskedFor(view, name);
}

const declaredIn = onceForEach(({ declared }: StatusExtras): ReadonlySet<string> => new Set(declared));

/**
 * Whether a logical slot that is no longer wanted gets a grace period: it was followed. An entry of `ignore_slots` that names
 * an undeclared slot is an explicit decision, and takes effect at once.
 */
export function deservesGrace(view: View, { ignoreSlots }: DynamicConfig, name: string): boolean {
  if (view.memory.lastStatus?.extras?.logical.has(name) !== true) return false;
  return wasAskedFor(view, name) || !ignoreSlots.some((matcher) => matcher.name === name);
}
