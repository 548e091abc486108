import { equal } from '../../base/equal.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import { freshLook } from '../../view/select.ts';
import type { View } from '../../view/view.ts';
import type { Intent } from '../intent.ts';
import { act, hold } from '../intent.ts';
import { awaitsRemoteLine, isToFollowAnother } from './remote-line.ts';

/** A reload takes effect within a fraction of a second. One without effect is repeated only after this time. */
const againAfterMs = 10_000;

/** Points a running standby at its proper upstream and its slot there. */
export function planFollow(view: View, plan: ServerPlan): readonly Intent[] {
  const look = freshLook(view.local);
  const { upstream } = plan;
  if (look?.role !== 'standby' || upstream === null) return [];
  if (!isToFollowAnother(look, upstream)) return [];
  if (awaitsRemoteLine(view)) return [hold('follow', { code: 'remote_timeline_unknown' })];
  const { followed } = view.memory.lead;
  if (followed !== null && equal(followed.upstream, upstream) && view.nowMs - followed.atMs < againAfterMs)
    return [hold('follow', { code: 'upstream_overruled', upstream: upstream.member })];
  return [act({ kind: 'follow', plan })];
}

/** A rewound standby accepts no connections before it has received more WAL. If the leader changes meanwhile, it must still follow. */
export function planFollowAtStart({ local, memory, nowMs }: View, plan: ServerPlan): readonly Intent[] {
  const { configured, data } = memory.lead;
  if (local.trouble !== 'starting' || data.rewound === null || configured.plan === null) return [];
  const isOutdated = plan.upstream !== null && !equal(configured.plan.upstream, plan.upstream);
  return isOutdated && nowMs - configured.atMs >= againAfterMs ? [act({ kind: 'follow', plan })] : [];
}
