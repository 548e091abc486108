import type { Reason } from '../../domain/reason.ts';
import { acquireLeader, rivalsOf } from '../../slots/plan/leader-key.ts';
import { answeringServer } from '../../turn/health.ts';
import { hold, type Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { holdsLeader, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { boundBecause, unlistedBecause } from '../view/failsafe.ts';
import { heirsAwaitedBecause } from '../view/no-record.ts';
import { ledElsewhere } from '../view/takeover.ts';
import { isLeftUnfenced } from '../view/unfenced.ts';
import { hasLeaseLeft } from '../view/write-guard.ts';
import { newestTimeline } from './leader-timelines.ts';
import { replacedDataBecause } from './replaced-data.ts';
import { ledSince } from './terms.ts';

/**
 * A primary without the leader key takes the key while nobody holds it. The agent was started next to it, the server was just
 * bootstrapped, or somebody deleted the key. A server that had to be fenced never takes it: it is stopped first.
 */
export function planPrimaryAcquires(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  if (session === null || answeringServer(view.local)?.role !== 'primary' || holdsLeader(view)) return [];
  const why = cannotLeadOn(view);
  if (why !== null) return [hold('leader key', why)];
  return view.memory.lead.vacant === null ? [] : [acquireLeader(view, session)];
}

/** Why a primary that runs without the lock must not go on as the leader; null = it may. */
export function cannotLeadOn(view: View): Reason | null {
  const { deposed } = view.memory.lead;
  const hasLostLease = deposed?.why === 'lease' || deposed?.why === 'session';
  if (hasLostLease && !isLeftUnfenced(view)) return { code: 'lease_over_stop_first' };
  const refusal =
    refusalOf(view) ?? ledElsewhere(view) ?? boundBecause(view) ?? unlistedBecause(view) ?? replacedDataBecause(view);
  if (refusal !== null) return refusal;
  const since = ledSince(view);
  if (since !== null) return { code: 'led_since', leader: since };
  const timeline = answeringServer(view.local)?.timeline ?? 0;
  const newest = newestTimeline(view.consul);
  if (timeline < newest) return { code: 'old_timeline', timeline, newest };
  const rivals = rivalsOf(view);
  if (rivals.length > 0) return { code: 'other_primaries', members: rivals };
  return heirsAwaitedBecause(view) ?? (hasLeaseLeft(view) ? null : { code: 'lease_short' });
}
