import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { PhysicalSlot } from '../../domain/slot.ts';
import type { ConsulView, View } from '../../turn/view.ts';

export type NamedMember = readonly [name: string, key: Key<Member>];

/**
 * The members for which a physical slot keeps WAL: it has the member's name, or the member's `primary_slot_name` names it.
 * A promoted server keeps that setting. It does not count while the server has such a slot itself, which is then for somebody else.
 */
export function membersUsing(keys: ClusterKeys, slot: string): readonly NamedMember[] {
  const isOnLeader = currentStatus(keys)?.extras?.physical.has(slot) !== false;
  return [...keys.members].filter(([member, { value }]) => {
    if (memberSlotIn(keys, member) === slot) return true;
    return value?.extras?.primarySlotName === slot && (member !== leaderName(keys) || !isOnLeader);
  });
}

/** The same without this member. */
export function usersOf({ keys }: ConsulView, self: string, slot: string): readonly NamedMember[] {
  return keys === null ? [] : membersUsing(keys, slot).filter(([member]) => member !== self);
}

/**
 * Whether this unused slot is known to be for members that do not stream from this server now: each of them leads, or streams
 * from another member. That includes this member, which never streams from itself.
 */
export function isForMembersElsewhere(view: View, look: ServerLook, slot: PhysicalSlot): boolean {
  const { consul, self } = view;
  if (slot.active || slot.temporary || slot.invalidation !== undefined) return false;
  if (consul.keys === null || consul.contact.kind !== 'good') return false;
  const leader = leaderName(consul.keys);
  const isElsewhere = ([member, { session, value }]: NamedMember): boolean => {
    if (session === null || value?.state !== 'running') return false;
    const upstream = value.extras?.upstream ?? self.name;
    return member === leader || (value.replicationState === 'streaming' && upstream !== self.name);
  };
  const users = usersOf(consul, self.name, slot.name);
  return leader !== null && users.every(isElsewhere) && (users.length > 0 || isOwnSlot(view, look, slot.name));
}

/** Whether this is the slot through which this member streams from others. */
export function isOwnSlot({ consul, self }: View, look: ServerLook, slot: string): boolean {
  return slot === memberSlotIn(consul.keys, self.name) || slot === look.receiver?.slotName;
}
