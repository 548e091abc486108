import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { keptMemberSlots } from '../../turn/lead-facts.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, holdsLeader } from '../../turn/select.ts';
import type { ConsulView, View } from '../../turn/view.ts';
import { hasMemberSlots } from './physical-slots.ts';

/**
 * The physical slots of all members, this one's too, for `retain_slots` in `status`. The next leader keeps them although a
 * member's key is gone. Declared slots are kept anyway.
 */
export function retainedSlots(view: View): readonly string[] {
  const config = configOf(view);
  if (!mandateOf(view.self).choosesUpstream || config === null) return view.memory.lastStatus?.retainSlots ?? [];
  const { slots, lead } = config;
  if (!hasMemberSlots(view) || lead.memberSlotsTtl === 0) return [];
  const own = view.self.tags.nostream ? [] : [memberSlotIn(view.consul.keys, view.self.name)];
  return [...new Set([...keptMemberSlots(view.memory).keys(), ...own])]
    .filter((name) => slots.get(name)?.type !== 'physical')
    .sort();
}

/**
 * The member slots to keep: those of present members, and for `member_slots_ttl` those of missing ones. Only the leader measures
 * that time; the others follow its list.
 */
export function memberSlotsAfter(view: View): ReadonlyMap<string, number> {
  const before = keptMemberSlots(view.memory);
  const keptMs = (configOf(view)?.lead.memberSlotsTtl ?? Infinity) * 1_000;
  const own = memberSlotIn(view.consul.keys, view.self.name);
  // A new leader measures the time anew, since the list comes from another leader or an earlier run.
  // Its own list may still name a slot that has just expired.
  const isOthers = (before.size === 0 && view.memory.statusWrittenAtMs === null) || !holdsLeader(view);
  const retained = isOthers ? (view.consul.keys?.status?.value?.retainSlots ?? []) : [];
  const isLeadersWord = !holdsLeader(view) && currentStatus(view.consul.keys) !== null;
  const slots = new Map(isLeadersWord ? [] : [...before].filter(([, atMs]) => view.nowMs - atMs < keptMs));
  for (const name of [...presentSlots(view.consul), ...retained]) if (name !== own) slots.set(name, view.nowMs);
  return slots;
}

function presentSlots(consul: ConsulView): readonly string[] {
  return [...(consul.keys?.members ?? [])]
    .filter(([, key]) => key.value?.tags.nostream !== true)
    .map(([member]) => memberSlotIn(consul.keys, member));
}
