import { equal } from '../../base/equal.ts';
import { trueFirst } from '../../base/true-first.ts';
import type { GateReport } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { AlterableSetting, ServerLook, SettingChange } from '../../domain/server.ts';
import { slotNamePattern } from '../../domain/slot.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, findSlot, freshLook } from '../../turn/select.ts';
import type { GateMemory, GateSlotMemory, View } from '../../turn/view.ts';
import { gateSettings, listedAsSynchronous, listedSlots } from '../view/standby-gate.ts';
import { mayPublish } from './leader-key.ts';
import { overruledForMs, repeatAfterMs } from './setting-waits.ts';

type Enforcer = NonNullable<GateReport['enforcedBy']>;

/** What makes consumers wait on this server: the extension if it is loaded, otherwise PostgreSQL from 17 on. */
export function enforcerOf(look: ServerLook): Enforcer | null {
  if (look.settings.failoverSlotsExtension !== null) return 'pg_failover_slots';
  return look.settings.synchronizedStandbySlots === null ? null : 'synchronized_standby_slots';
}

/**
 * Keeps the list of physical slots whose standbys must have a change before consumers get it. The list follows `failover_slots`
 * and the standbys that come and go. On a standby it is emptied, so that a promotion does not begin with the old primary's list.
 * Without a configured gate, slotkeeper's settings are reset. All this goes on during a pause: a dead standby would block
 * consumers then, too.
 */
export function planStandbyGate(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look === null) return [];
  const changes = gateChanges(view, look);
  if (changes.length === 0) return [];
  // If all standbys have moved to another primary, it looks as if they had died. Only the leader key shows the difference.
  if (look.role === 'primary' && isAsked(view) && !mayPublish(view)) return [hold('gate', { code: 'not_primary' })];
  if (gateOverruledAtMs(view) !== null) return [hold('gate', { code: 'settings_overruled' })];
  if (view.nowMs - (repeatedChange(view)?.atMs ?? -Infinity) < repeatAfterMs) return [];
  return [act({ kind: 'alter_settings', changes, why: 'gate' })];
}

/**
 * The changes that empty the gate on this server, because a primary that shuts down waits for every listed slot (FACTS 3). Empty
 * = nothing to change, or the list belongs to somebody else and no gate is configured.
 */
export function gateToEmpty(view: View): readonly SettingChange[] {
  const look = freshLook(view.local);
  if (look === null || view.ledger === null) return [];
  const { settingsSet } = view.ledger;
  return emptied(look).filter(({ name }) => isAsked(view) || settingsSet.includes(name));
}

/**
 * When a change of the gate's settings had no effect, in monotonic milliseconds, for example because a command line option
 * overrules it. Null = the change is in force, or it is time to try again.
 */
export function gateOverruledAtMs(view: View): number | null {
  const last = repeatedChange(view);
  return last === null || last.isSeen || view.nowMs - last.atMs >= overruledForMs ? null : last.atMs;
}

/** The last change, if this run of the server needs the same one again. */
function repeatedChange(view: View): GateMemory['lastChange'] {
  const look = freshLook(view.local);
  const last = view.memory.gate.lastChange;
  if (look === null || last === null || last.serverStartedAtWallMs !== look.startedAtWallMs) return null;
  return equal(gateChanges(view, look), last.changes) ? last : null;
}

/** The state of the gate on this primary, for `status`, events and metrics; null = no gate is kept here. */
export function gateReport(view: View): GateReport | null {
  // A server that does not answer still uses its last list.
  const { look } = view.local;
  const { slots } = view.memory.gate;
  if (look === null || slots === null) return null;
  const enforcedBy = enforcerOf(look);
  if (enforcedBy === null) return { enforcedBy, slots: [], leftOut: new Map() };
  const listed = listedSlots(look);
  const wanted = wantedSlots(view, look);
  const leftOut = new Map<string, string>();
  for (const [name, slot] of slots) {
    const why = slot.out?.why ?? (wanted.includes(name) ? null : 'enough other standbys are listed');
    // A slot that will be listed next is not reported as left out.
    if (why !== null && !listed.includes(name)) leftOut.set(name, why);
  }
  // Somebody else's list may overrule ours. Only valid slot names are reported, since the key can't hold others.
  return { enforcedBy, slots: listed.filter((name) => slotNamePattern.test(name)).toSorted(), leftOut };
}

/**
 * The slots that consumers must wait for, sorted. A slot without reserved WAL is never listed, because it would block all
 * consumers forever (FACTS 3). With `standby_slots_min_confirmed: -1`, all slots in service are listed. With N, the extension
 * gets all slots and waits for any N of them. PostgreSQL waits for every listed slot, so it gets the N best: all in the key
 * `sync`, then those in service.
 */
export function wantedSlots(view: View, look: ServerLook): readonly string[] {
  const required = configOf(view)?.failoverSlots.standbySlotsMinConfirmed;
  if (required === undefined) return listedSlots(look);
  const listable = [...(view.memory.gate.slots ?? [])].filter(([, slot]) => slot.isListable);
  if (required === -1) return namesOf(listable.filter(([, slot]) => slot.isCounted));
  if (required === 0) return [];
  if (enforcerOf(look) === 'pg_failover_slots') return namesOf(listable);
  const synchronous = listedAsSynchronous(view);
  const isSynchronous = ([, { member }]: NamedSlot): boolean => synchronous.has(member ?? '');
  const others = listable.filter((slot) => !isSynchronous(slot)).toSorted(byRank(look));
  const first = listable.filter(isSynchronous);
  return namesOf([...first, ...others.slice(0, Math.max(0, required - first.length))]);
}

export type NamedSlot = readonly [string, GateSlotMemory];

function namesOf(slots: readonly NamedSlot[]): readonly string[] {
  return slots.map(([name]) => name).sort();
}

/**
 * The order: slots in service, slots within the grace period, slots that are already listed, then the furthest position. Without
 * the third rule, a few bytes would change the list all the time.
 */
function byRank(look: ServerLook): (a: NamedSlot, b: NamedSlot) => number {
  const listed = listedSlots(look);
  const positionOf = (name: string): Lsn => findSlot(look, name)?.restartLsn ?? 0n;
  return ([nameA, a], [nameB, b]) =>
    trueFirst(a.out === null, b.out === null) ||
    trueFirst(a.isCounted, b.isCounted) ||
    trueFirst(listed.includes(nameA), listed.includes(nameB)) ||
    trueFirst(positionOf(nameA) > positionOf(nameB), positionOf(nameB) > positionOf(nameA));
}

/** Whether slotkeeper manages the gate's settings, on the primary and on every standby. */
function isAsked(view: View): boolean {
  return configOf(view)?.failoverSlots.standbySlotNames != null;
}

/** The changes of settings that the gate needs here; empty also while that is not known yet. */
function gateChanges(view: View, look: ServerLook): readonly SettingChange[] {
  if (view.config === null || view.ledger === null) return [];
  if (!isAsked(view)) return takenBack(view.ledger.settingsSet);
  if (look.role === 'standby') return emptied(look);
  if (view.memory.gate.slots === null) return [];
  const names = wantedSlots(view, look);
  const { failoverSlotsExtension: extension, synchronizedStandbySlots } = look.settings;
  if (extension === null) {
    const before = synchronizedStandbySlots;
    return before === null || isSameSet(before, names) ? [] : [listOf('synchronized_standby_slots', names)];
  }
  const changes: SettingChange[] = [];
  // Otherwise both lists would make consumers wait.
  if (view.ledger.settingsSet.includes('synchronized_standby_slots')) {
    changes.push({ name: 'synchronized_standby_slots', value: null });
  }
  if (!isSameSet(extension.standbySlotNames, names))
    changes.push(listOf('pg_failover_slots.standby_slot_names', names));
  const required = configOf(view)?.failoverSlots.standbySlotsMinConfirmed;
  if (required !== undefined && extension.standbySlotsMinConfirmed !== required) {
    changes.push({ name: 'pg_failover_slots.standby_slots_min_confirmed', value: String(required) });
  }
  return changes;
}

function takenBack(settingsSet: readonly AlterableSetting[]): readonly SettingChange[] {
  return gateSettings.filter((name) => settingsSet.includes(name)).map((name) => ({ name, value: null }));
}

/**
 * Sets an empty list instead of using RESET. A list in a configuration file, also one from a base backup, would come back
 * otherwise. Once no gate is configured, the setting is reset.
 */
function emptied(look: ServerLook): readonly SettingChange[] {
  const { failoverSlotsExtension: extension, synchronizedStandbySlots } = look.settings;
  const changes: SettingChange[] = [];
  if ((synchronizedStandbySlots ?? []).length > 0) changes.push(listOf('synchronized_standby_slots', []));
  if ((extension?.standbySlotNames ?? []).length > 0) changes.push(listOf('pg_failover_slots.standby_slot_names', []));
  return changes;
}

function listOf(name: AlterableSetting, slots: readonly string[]): SettingChange {
  return { name, value: slots.join(',') };
}

function isSameSet(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name) => b.includes(name));
}
