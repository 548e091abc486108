import { equal } from '../../base/equal.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import type { ServerLook } from '../../domain/server.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { freshLook, holdsLeader, isPaused } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { awaitsRemoteLine, isToFollowAnother } from './remote-line.ts';

/** A reload takes effect within a fraction of a second. One without effect is repeated only after this time. */
const againAfterMs = 10_000;
/** By default, PostgreSQL itself has tried again after this time. */
const usualRetryMs = 5_000;

/** Points a running standby at its proper upstream and its slot there. */
export function planFollow(view: View, plan: ServerPlan): readonly Intent[] {
  const look = freshLook(view.local);
  const { upstream } = plan;
  if (look?.role !== 'standby') return [];
  if (upstream === null) return isToStopStreaming(view, look) ? [act({ kind: 'follow', plan })] : [];
  if (!isToFollowAnother(look, upstream)) return isToReconnect(view) ? [act({ kind: 'reconnect' })] : [];
  if (awaitsRemoteLine(view)) return [hold('follow', { code: 'remote_timeline_unknown' })];
  const { followed } = view.memory.lead;
  if (followed !== null && equal(followed.upstream, upstream) && view.nowMs - followed.atMs < againAfterMs)
    return [hold('follow', { code: 'upstream_overruled', upstream: upstream.member })];
  return [act({ kind: 'follow', plan })];
}

/** A plan can also lack an upstream because none is known. So the stream ends only where a setting asks for that. */
function isToStopStreaming(view: View, look: ServerLook): boolean {
  const leadsFromArchive = holdsLeader(view) && standbyClusterOf(view) !== null;
  if (!leadsFromArchive && !view.self.tags.nostream) return false;
  if (look.receiver === null && (look.settings.upstreamHost ?? '') === '') return false;
  const { followed } = view.memory.lead;
  return followed?.upstream !== null || view.nowMs - followed.atMs >= againAfterMs;
}

/**
 * Whether the leader's server is back, and this standby has not tried to reach it since. PostgreSQL would wait for
 * `wal_retrieve_retry_interval`, and synchronous commits would wait too, or continue without this standby.
 */
function isToReconnect(view: View): boolean {
  const { interruption, streamless, followed, reconnectedAtMs = -Infinity } = view.memory.lead;
  const backAtMs = interruption?.endedAtMs ?? -Infinity;
  if (streamless === null || view.nowMs - backAtMs >= usualRetryMs || isPaused(view)) return false;
  return Math.max(reconnectedAtMs, followed?.atMs ?? -Infinity) < backAtMs;
}

/** A rewound standby accepts no connections before it has received more WAL. If the leader changes meanwhile, it must still follow. */
export function planFollowAtStart({ local, memory, nowMs }: View, plan: ServerPlan): readonly Intent[] {
  const { configured, data } = memory.lead;
  if (local.trouble !== 'starting' || data.rewound === null || configured.plan === null) return [];
  const isOutdated = plan.upstream !== null && !equal(configured.plan.upstream, plan.upstream);
  return isOutdated && nowMs - configured.atMs >= againAfterMs ? [act({ kind: 'follow', plan })] : [];
}
