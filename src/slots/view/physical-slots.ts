import { onceForEach } from '../../base/once.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { keptMemberSlots } from '../../turn/lead-facts.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, followedByName, freshLook, holdsLeader } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { declaredPhysicalNames } from './declarations.ts';

/**
 * Who should stream through a physical slot: its member from this server, its member from another server, or unknown. Unknown
 * means that the member is gone, or that the slot was declared for something outside the cluster.
 */
export type SlotUse = 'here' | 'elsewhere' | 'unknown';

/**
 * The physical slots that this server should have: the declared ones, and where slotkeeper manages the servers those of the other
 * members. So each member finds its slot on its next upstream. A standby that is never promoted only has the slots of members
 * that stream from it.
 */
export const wantedPhysicalSlots = onceForEach((view: View): ReadonlyMap<string, SlotUse> => {
  const wanted = new Map<string, SlotUse>();
  const isLast = view.self.tags.nofailover && freshLook(view.local)?.role !== 'primary';
  const isKept = configOf(view)?.lead.memberSlotsTtl !== 0;
  if (hasMemberSlots(view)) {
    for (const [slot, use] of membersSlots(view)) {
      if (use === 'here' || (isKept && !isLast)) wanted.set(slot, use);
    }
    for (const slot of keptMemberSlots(view.memory).keys())
      if (isKept && !isLast && !wanted.has(slot)) wanted.set(slot, 'unknown');
  }
  for (const slot of declaredPhysicalNames(configOf(view)))
    if (!isLast && !wanted.has(slot)) wanted.set(slot, 'unknown');
  wanted.delete(memberSlotIn(view.consul.keys, view.self.name));
  wanted.delete(view.local.look?.settings.primarySlotName ?? '');
  // The primary has a logical slot of this name. A physical one here would block its copy.
  for (const name of wanted.keys()) if (followedByName(view).has(name)) wanted.delete(name);
  return new Map([...wanted].sort(([a], [b]) => (a < b ? -1 : 1)));
});

/** Whether members stream through slots that slotkeeper makes. */
export function hasMemberSlots(view: View): boolean {
  return (
    mandateOf(view.self).choosesUpstream &&
    (view.self.managed?.useSlots ?? configOf(view)?.lead.postgresql.useSlots) === true
  );
}

/** The slots of the present members that stream. Two members can share a slot name; then `here` wins. */
function membersSlots(view: View): ReadonlyMap<string, SlotUse> {
  const { keys } = view.consul;
  const slots = new Map<string, SlotUse>();
  for (const [member, { value }] of keys?.members ?? []) {
    if (keys === null || member === view.self.name || value?.tags.nostream === true) continue;
    const slot = memberSlotIn(view.consul.keys, member);
    const isHere = isToStreamFromHere(view, keys, member) || slots.get(slot) === 'here';
    slots.set(slot, isHere ? 'here' : 'elsewhere');
  }
  return slots;
}

function isToStreamFromHere(view: View, keys: ClusterKeys, member: string): boolean {
  const from = keys.members.get(member)?.value?.tags.replicatefrom ?? null;
  if (from === view.self.name) return member !== leaderName(keys);
  // A member whose `replicatefrom` source is down streams from the leader.
  const source = from === null ? undefined : keys.members.get(from);
  const isElsewhere = source !== undefined && source.session !== null && source.value?.state === 'running';
  return holdsLeader(view) && !isElsewhere;
}
