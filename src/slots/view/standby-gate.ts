import { memberSlotIn } from '../../cluster/names.ts';
import { standbysUnder } from '../../cluster/sync.ts';
import type { ActionOf } from '../../domain/action.ts';
import type { Member } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { AlterableSetting, ServerLook, SettingChange } from '../../domain/server.ts';
import type { PhysicalSlot } from '../../domain/slot.ts';
import { standbysInOpenSyncWrite } from '../../turn/lead-facts.ts';
import { configOf, findSlot, freshLook } from '../../turn/select.ts';
import type { GateMemory, GateSlotMemory, Memory, View } from '../../turn/view.ts';

/** The settings that implement the gate: PostgreSQL's own, and those of the extension pg_failover_slots. */
export const gateSettings: readonly AlterableSetting[] = [
  'synchronized_standby_slots',
  'pg_failover_slots.standby_slot_names',
  'pg_failover_slots.standby_slots_min_confirmed',
];

/** A healthy standby confirms new WAL within milliseconds. One that needs longer than this is out of service. */
const confirmsWithinMs = 1_000;

/** A physical slot that `standby_slot_names` asks for. */
interface AskedSlot {
  readonly name: string;
  readonly member: string | null;
}

/**
 * Updates what is known of the physical slots in `failover_slots.standby_slot_names`: which are in service, and since when the
 * others are not.
 */
export function rememberGate(view: View): View {
  const look = freshLook(view.local);
  if (look === null) return view;
  const { gate } = view.memory;
  const slots = slotsOf(view, look);
  return slots === null && gate.slots === null
    ? view
    : { ...view, memory: { ...view.memory, gate: { ...gate, slots } } };
}

/** Remembers a change of the gate's settings, so that a change without effect is noticed. */
export function gateAfterChange(view: View, { changes }: ActionOf<'alter_settings'>): GateMemory {
  const { gate } = view.memory;
  if (!changes.some(({ name }) => gateSettings.includes(name))) return gate;
  const serverStartedAtWallMs = view.local.look?.startedAtWallMs ?? null;
  return { ...gate, lastChange: { changes, atMs: view.nowMs, serverStartedAtWallMs, isSeen: false } };
}

/** Notes that the last change has taken effect. If it is needed again, somebody has undone it. */
export function gateAfterLook(gate: GateMemory, look: ServerLook): GateMemory {
  const last = gate.lastChange;
  if (last === null || last.isSeen || !last.changes.every((change) => isInForce(change, look))) return gate;
  return { ...gate, lastChange: { ...last, isSeen: true } };
}

/** A reset counts as in force, because the value that it leaves is not known. */
function isInForce({ name, value }: SettingChange, { settings }: ServerLook): boolean {
  if (value === null) return true;
  const extension = settings.failoverSlotsExtension;
  if (name === 'pg_failover_slots.standby_slots_min_confirmed')
    return value === String(extension?.standbySlotsMinConfirmed);
  const listed =
    name === 'synchronized_standby_slots' ? settings.synchronizedStandbySlots : extension?.standbySlotNames;
  return value === listed?.join(',');
}

/** The physical slots that consumers wait for now, by the extension if it is loaded, otherwise by PostgreSQL. */
export function listedSlots(look: ServerLook): readonly string[] {
  const { failoverSlotsExtension, synchronizedStandbySlots } = look.settings;
  return failoverSlotsExtension?.standbySlotNames ?? synchronizedStandbySlots ?? [];
}

function slotsOf(view: View, look: ServerLook): GateMemory['slots'] {
  const wanted = configOf(view)?.failoverSlots.standbySlotNames ?? null;
  if (look.role !== 'primary' || wanted === null || view.consul.keys === null) return null;
  const asked = wanted === 'all' ? everyStandby(view, look) : wanted.flatMap((name) => slotByName(view, look, name));
  return new Map(asked.map((slot) => [slot.name, stateOf(view, look, slot)]));
}

/**
 * The slots of all other members that can be promoted. When a member's key is gone, its slot stays on the list as long as it
 * exists here. So the death of an agent alone removes nobody.
 */
function everyStandby(view: View, look: ServerLook): readonly AskedSlot[] {
  const asked = new Map<string, string | null>();
  const others = new Set([memberSlotIn(view.consul.keys, view.self.name)]);
  for (const [member, { tags }] of livingMembers(view)) {
    const name = slotOfMember(view, member);
    if (tags.nofailover || tags.nostream) others.add(name);
    else asked.set(name, member);
  }
  for (const [name, member] of formerSlots(view, look)) {
    if (findSlot(look, name) !== undefined && !asked.has(name)) asked.set(name, member);
  }
  return [...asked].map(([name, member]) => ({ name, member })).filter(({ name }) => !others.has(name));
}

/**
 * The slots that were asked for until now, each with its member. After a restart of the agent, those that an earlier run has
 * listed.
 */
function formerSlots(view: View, look: ServerLook): readonly (readonly [string, string | null])[] {
  const { slots } = view.memory.gate;
  if (slots !== null) return [...slots].map(([name, { member }]) => [name, member]);
  const isOurs = view.ledger?.settingsSet.some((name) => gateSettings.includes(name)) === true;
  return isOurs ? listedSlots(look).map((name) => [name, null]) : [];
}

/** A name in the configuration can be a member's or a slot's. The primary never waits for itself. */
function slotByName(view: View, look: ServerLook, wanted: string): readonly AskedSlot[] {
  const living = livingMembers(view);
  if (living.has(wanted)) return [{ name: slotOfMember(view, wanted), member: wanted }];
  const name = findSlot(look, wanted)?.type === 'physical' ? wanted : memberSlotIn(view.consul.keys, wanted);
  if (wanted === view.self.name || name === memberSlotIn(view.consul.keys, view.self.name)) return [];
  const owner = [...living.keys()].find((member) => slotOfMember(view, member) === name);
  return [{ name, member: owner ?? view.memory.gate.slots?.get(name)?.member ?? null }];
}

/** The other members whose sessions are alive. */
function livingMembers(view: View): ReadonlyMap<string, Member> {
  const living = new Map<string, Member>();
  for (const [name, { session, value }] of view.consul.keys?.members ?? []) {
    if (name !== view.self.name && session !== null && value !== null) living.set(name, value);
  }
  return living;
}

/** The slot through which a member streams, or would stream, from this server. */
function slotOfMember(view: View, name: string): string {
  const extras = livingMembers(view).get(name)?.extras ?? null;
  const used = extras?.upstream === view.self.name ? extras.primarySlotName : null;
  return used ?? memberSlotIn(view.consul.keys, name);
}

function stateOf(view: View, look: ServerLook, { name, member }: AskedSlot): GateSlotMemory {
  const before = view.memory.gate.slots?.get(name);
  const slot = findSlot(look, name);
  const unlistable = (why: string): GateSlotMemory => {
    const out = { why, sinceMs: before?.out?.sinceMs ?? view.nowMs, isFelt: true };
    return { member, owes: null, out, isListable: false, isCounted: false };
  };
  if (slot?.type !== 'physical') return unlistable('the primary has no physical slot with this name');
  if (slot.walStatus === 'lost') return unlistable('its WAL was removed');
  if (slot.restartLsn === null) return unlistable('it reserves no WAL yet');
  const upstream = upstreamOf(view, member);
  if (!slot.active && upstream !== null && upstream !== view.self.name)
    return unlistable(`it streams from ${upstream}`);

  const end = look.currentLsn ?? slot.restartLsn;
  const owes = owedBy(view, end, slot.restartLsn, before?.owes ?? null);
  const lateSinceMs = owes !== null && view.nowMs - owes.sinceMs >= confirmsWithinMs ? owes.sinceMs : null;
  const wasCounted = before === undefined ? isTrusted(view.memory, look, name) : before.isCounted;
  const felt =
    outBecause(view, slot, end - slot.restartLsn, wasCounted) ??
    (lateSinceMs === null ? null : 'it has stopped confirming WAL');
  const isSilent = member !== null && !livingMembers(view).has(member);
  const why = felt ?? (isSilent ? `the key of its member ${member} is gone` : null);
  if (why === null) return { member, owes, out: null, isListable: true, isCounted: true };
  const sinceMs = Math.min(before?.out?.sinceMs ?? view.nowMs, lateSinceMs ?? view.nowMs);
  const isCounted = listedAsSynchronous(view).has(member ?? '') || (wasCounted && isInGrace(view, sinceMs));
  return { member, owes, out: { why, sinceMs, isFelt: felt !== null }, isListable: true, isCounted };
}

/**
 * The members that the key `sync` allows to lead next, including those in a write that was not answered yet. A commit is
 * acknowledged only when they have it, so consumers must not get it earlier.
 */
export function listedAsSynchronous({ consul: { keys }, memory, self }: View): ReadonlySet<string> {
  const listed = standbysUnder(keys, self.name);
  return new Set([...listed, ...standbysInOpenSyncWrite(memory)]);
}

function upstreamOf(view: View, member: string | null): string | null {
  return member === null ? null : (livingMembers(view).get(member)?.extras?.upstream ?? null);
}

/** Consumers wait for the oldest position that the slot has not confirmed. Its age is their waiting time. */
function owedBy(view: View, end: Lsn, confirmed: Lsn, before: GateSlotMemory['owes']): GateSlotMemory['owes'] {
  if (confirmed >= end) return null;
  if (before !== null && confirmed < before.lsn) return before;
  return { lsn: end, sinceMs: view.local.lookedAtMs ?? view.nowMs };
}

/** Why the slot is out of service, judged by one look; null = it is in service. */
function outBecause(view: View, slot: PhysicalSlot, lagBytes: bigint, wasCounted: boolean): string | null {
  if (!slot.active) return 'no standby streams through it';
  const config = configOf(view);
  if (config === null) return null;
  const { standbySlotsMaxLagBytes } = config.failoverSlots;
  // To return, a slot must get below half the limit. Otherwise one near the limit would leave and return all the time.
  const bound = BigInt(standbySlotsMaxLagBytes) / (wasCounted ? 1n : 2n);
  return lagBytes > bound ? `it is too far behind (standby_slots_max_lag is ${standbySlotsMaxLagBytes} bytes)` : null;
}

/**
 * Whether a new slot counts as in service before it has proven itself. All do when the gate begins. After a restart of the agent,
 * those do that an earlier run had listed. A later one, such as a new standby that still lacks all WAL, must be in service first.
 */
function isTrusted(memory: Memory, look: ServerLook, name: string): boolean {
  const listed = listedSlots(look);
  return memory.gate.slots === null && (listed.length === 0 || listed.includes(name));
}

function isInGrace(view: View, sinceMs: number): boolean {
  const config = configOf(view);
  if (config === null) return true;
  const { standbySlotsGraceSeconds } = config.failoverSlots;
  return standbySlotsGraceSeconds === -1 || view.nowMs - sinceMs < standbySlotsGraceSeconds * 1_000;
}
