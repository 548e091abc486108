import { onceForEach } from '../../base/once.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Reason } from '../../domain/reason.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { followsRemoteSlots, standbyClusterOf } from './standby-cluster.ts';

/**
 * Why this member must have no logical slots; null = it may have them. Members below an upstream tagged `nostream` have none,
 * because nothing tells the primary which rows they need. An upstream tagged `nofailover` does pass this information on. In a
 * standby cluster no member has logical slots, unless the cluster follows the remote primary's slots.
 */
export const excludedBecause = onceForEach((view: View): Reason | null => {
  const { nofailover, nostream } = view.self.tags;
  if (nofailover || nostream) return { code: 'tagged', tag: nofailover ? 'nofailover' : 'nostream' };
  if (mandateOf(view.self).choosesUpstream && standbyClusterOf(view) !== null && !followsRemoteSlots(view))
    return { code: 'standby_cluster' };
  const keys = view.consul.keys;
  const seen = new Set<string>([view.self.name]);
  for (let upstream = ownUpstream(view); upstream !== null && keys !== null && !seen.has(upstream);) {
    seen.add(upstream);
    if (upstream === leaderName(keys)) return null;
    const member = keys.members.get(upstream)?.value ?? null;
    if (member?.tags.nostream === true) return { code: 'upstream_tagged', upstream };
    upstream = member?.extras?.upstream ?? null;
  }
  return null;
});
