import { downstreamOf } from '../../cluster/members.ts';
import { followedSlots, freshLook, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { excludedBecause } from './exclusion.ts';
import { templateDatabase } from './templates.ts';

/**
 * Whether this standby needs hot_standby_feedback: it has or gets logical slots, or a standby below it does. Without feedback on
 * every link, the protection of catalog rows does not reach the primary (FACTS 2).
 */
export function needsFeedback(view: View): boolean {
  const look = freshLook(view.local) ?? view.local.look;
  if (look?.role !== 'standby') return false;
  const wanted = excludedBecause(view) === null && (followedSlots(view)?.length ?? 0) > 0;
  return wanted || templateDatabase(view, look) !== null || logicalSlots(look).length > 0 || isNeededDownstream(view);
}

function isNeededDownstream(view: View): boolean {
  const { keys } = view.consul;
  if (keys === null) return false;
  return downstreamOf(keys, view.self.name).some(
    (name) => keys.members.get(name)?.value?.extras?.needsFeedback === true,
  );
}
