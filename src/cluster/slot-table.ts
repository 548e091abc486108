// The verdict on each slot on each member. Every report reads it from here, so that no two of them disagree.

import { onceForEach, onceForInputs } from '../base/once.ts';
import { type ClusterKeys, type Key, leaderName, type Member, type Status } from '../domain/cluster.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { SlotVerdict, Verdict } from '../domain/slot.ts';
import { configIn } from './config.ts';
import { currentStatus } from './members.ts';
import { memberSlotIn } from './names.ts';

/** An agent's present verdicts, which are newer than those in its key. */
export interface OwnVerdicts {
  readonly member: string;
  readonly verdicts: readonly SlotVerdict[];
}

/** One slot on one member. */
export interface SlotCell {
  readonly member: string;
  /** Null = unknown. */
  readonly found: SlotVerdict | null;
  /** Why the member cannot report the slot; null = it can. */
  readonly away: string | null;
  /** How far the slot here is behind the same slot on the primary; null = not known. */
  readonly lagBytes: number | null;
}

export interface TableSlot {
  readonly slot: string;
  /** Null = only a Patroni has published it. */
  readonly type: SlotVerdict['type'] | null;
  /** On the primary; null = not known. */
  readonly position: Lsn | null;
  /** The members that have the slot or should have it, in the order of `membersInTable`. */
  readonly cells: readonly SlotCell[];
}

/** Every slot that the leader publishes, a member reports or the configuration declares, sorted. */
export function slotTableOf(keys: ClusterKeys, own: OwnVerdicts | null = null): readonly TableSlot[] {
  const expected = expectedSlots(keys);
  const status = statusFor(keys);
  const leader = leaderName(keys);
  const columns = membersInTable(keys, own).map((member) => ({
    member,
    away: awayBecause(keys.members.get(member)) ?? strayBecause(keys, member),
    ...columnOf(keys, member, member === own?.member ? own.verdicts : null),
  }));
  const names = new Set([...expected.keys(), ...columns.flatMap(({ reported }) => [...reported.keys()])]);
  return [...names].sort().map((slot) => {
    const [reportedType] = columns.flatMap(({ reported }) => reported.get(slot)?.type ?? []);
    const type = expected.get(slot) ?? reportedType ?? null;
    const position = status?.slots.get(slot) ?? null;
    // The leader gives no verdict on the slots of its standbys, and a Patroni on none. It only publishes their positions.
    const published: SlotVerdict | null =
      position === null ? null : { slot, type: type ?? 'physical', verdict: { kind: 'ready' }, position };
    const cells = columns.flatMap(({ member, away, reported, verdictOn }): readonly SlotCell[] => {
      const isOwnPhysicalSlot = type !== 'logical' && streamsThrough(keys, member, slot);
      const shouldHaveSlot = expected.has(slot) && !isOwnPhysicalSlot;
      if (!shouldHaveSlot && !reported.has(slot)) return [];
      const isRunningLeader = member === leader && away === null;
      const found = verdictOn(slot, type) ?? (isRunningLeader ? published : null);
      const lagBytes = bytesBehind(position, found?.position ?? null);
      return [{ member, found, away: found === null ? away : null, lagBytes }];
    });
    return { slot, type, position, cells };
  });
}

function bytesBehind(onPrimary: Lsn | null, here: Lsn | null): number | null {
  return onPrimary === null || here === null ? null : Math.max(0, Number(onPrimary - here));
}

/** The leader first, then by name. */
export function membersInTable(keys: ClusterKeys, own: OwnVerdicts | null = null): readonly string[] {
  const leader = leaderName(keys);
  const names = new Set(keys.members.keys());
  if (own !== null) names.add(own.member);
  const byName = [...names].sort();
  return [...byName.filter((name) => name === leader), ...byName.filter((name) => name !== leader)];
}

interface Column {
  readonly reported: Member['slots'];
  /** Null = unknown. */
  readonly verdictOn: (slot: string, type: TableSlot['type']) => SlotVerdict | null;
}

/**
 * One member's verdicts: those that it reports, else without a leader its last ones, else what the other keys imply. `present`: see
 * `OwnVerdicts`. It takes no pass over the slots, because agents ask after every change of a key.
 */
export function columnOf(keys: ClusterKeys, name: string, present: readonly SlotVerdict[] | null = null): Column {
  const key = keys.members.get(name);
  const member = awayBecause(key) === null ? (key?.value ?? null) : null;
  const current = present === null ? (member?.slots ?? none) : bySlot(present);
  const reported = current.size > 0 || member === null ? current : (lastSlotsOf(keys, member) ?? none);
  const isStray = strayBecause(keys, name) !== null;
  const verdictOn: Column['verdictOn'] = (slot, type) => {
    const found = reported.get(slot);
    if (found !== undefined) return isStray && found.verdict.kind === 'ready' ? null : found;
    const verdict = type === 'logical' && member !== null ? impliedVerdict(keys, name, slot) : null;
    return verdict === null ? null : { slot, type: 'logical', verdict, position: null };
  };
  return { reported, verdictOn };
}

/** The known verdicts on one member, sorted by slot. */
export function verdictsOn(
  keys: ClusterKeys,
  name: string,
  present: readonly SlotVerdict[] | null = null,
): readonly SlotVerdict[] {
  const expected = expectedSlots(keys);
  const { reported, verdictOn } = columnOf(keys, name, present);
  const names = new Set([...reported.keys(), ...expected.keys()]);
  return [...names].sort().flatMap((slot) => verdictOn(slot, expected.get(slot) ?? null) ?? []);
}

/** The same for an agent's reports on its own member. */
export const ownVerdictsIn = onceForInputs(
  (keys: ClusterKeys | null, name: string, present: readonly SlotVerdict[]): readonly SlotVerdict[] =>
    keys === null ? present : verdictsOn(keys, name, present),
);

const none: Member['slots'] = new Map();

const bySlot = onceForEach(
  (verdicts: readonly SlotVerdict[]): Member['slots'] => new Map(verdicts.map((found) => [found.slot, found])),
);

/** The member's verdicts from before the leader was lost; null = there is a leader, or the member has published none. */
export function lastSlotsOf(keys: ClusterKeys, { lastSlots }: Member): Member['slots'] | null {
  return leaderName(keys) === null ? (lastSlots ?? null) : null;
}

/** Why a member's key says nothing about its server now; null = the server runs. */
export function awayBecause(key: Pick<Key<Member>, 'session' | 'value'> | undefined): string | null {
  if (key?.value === null) return 'its key cannot be read';
  if (key?.session == null) return 'its agent is gone';
  return key.value.state === 'running' ? null : `PostgreSQL: ${key.value.state}`;
}

/** On a second primary, a slot that is ready is not the consumer's slot. */
function strayBecause(keys: ClusterKeys, name: string): string | null {
  const leader = leaderName(keys);
  const isPrimary = keys.members.get(name)?.value?.role === 'primary';
  const isAnotherLeader = leader !== null && leader !== name;
  return isPrimary && isAnotherLeader ? `${name} is also a primary and does not receive the leader's changes` : null;
}

/** A standby's own physical slot is on the servers that it may stream from, never on itself. */
function streamsThrough(keys: ClusterKeys, name: string, slot: string): boolean {
  const member = keys.members.get(name)?.value;
  return slot === memberSlotIn(keys, name) || (member?.role === 'replica' && slot === member.extras?.primarySlotName);
}

/** The status that describes the primary's slots. A former leader's does so only until there is a new leader. */
function statusFor(keys: ClusterKeys): Status | null {
  const last = keys.status?.value ?? null;
  // Patroni's status does not say which leader wrote it.
  const isFromPatroni = last?.extras === null;
  return leaderName(keys) === null || isFromPatroni ? last : currentStatus(keys);
}

/** The slots that every member should have, with their types. */
const expectedSlots = onceForEach((keys: ClusterKeys): ReadonlyMap<string, TableSlot['type']> => {
  const { slots, extras = null } = keys.status?.value ?? {};
  const types = new Map<string, TableSlot['type']>();
  for (const slot of slots?.keys() ?? []) types.set(slot, extras === null ? null : 'physical');
  for (const slot of [...(extras?.logical.keys() ?? []), ...(extras?.lost.keys() ?? [])]) types.set(slot, 'logical');
  for (const [slot, { type }] of configIn(keys)?.slots ?? []) types.set(slot, type);
  const onPrimary = keys.members.get(leaderName(keys) ?? '')?.value?.slots.values() ?? [];
  for (const { slot, type, verdict } of onPrimary) if (verdict.kind === 'not_ready') types.set(slot, type);
  return types;
});

/** Why a member has no such logical slot, where the other keys explain that: the primary lacks it, or a tag excludes the standby. */
function impliedVerdict(keys: ClusterKeys, name: string, slot: string): Verdict | null {
  const status = statusFor(keys);
  const leader = leaderName(keys);
  if (leader === null || status === null) return null;
  const lost = status.extras?.lost.get(slot);
  if (lost !== undefined) return { kind: 'lost', reason: { code: 'changes_lost', why: lost.why, from: lost.from } };
  if (status.slots.has(slot)) {
    const tag = (['nofailover', 'nostream'] as const).find((each) => keys.members.get(name)?.value?.tags[each]);
    return tag === undefined || name === leader ? null : { kind: 'not_ready', reason: { code: 'tagged', tag } };
  }
  const onPrimary = keys.members.get(leader)?.value?.slots.get(slot)?.verdict;
  if (onPrimary === undefined) return { kind: 'not_ready', reason: { code: 'not_created' } };
  return onPrimary.kind === 'not_ready' ? onPrimary : null;
}
