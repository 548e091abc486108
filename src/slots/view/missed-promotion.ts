import { ofPresentCluster } from '../../cluster/upgrades.ts';
import type { Status } from '../../domain/cluster.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { isTemplateName } from '../../domain/template.ts';
import { logicalSlots } from '../../turn/select.ts';
import type { SlotsBeforePromotion, View } from '../../turn/view.ts';

/**
 * A promotion that happened while no agent ran, or just as it started. The member key of the earlier run replaces what this run
 * did not see. Used only while `slot_history` has no entry for this timeline.
 */
export function withMissedPromotion(view: View, look: ServerLook): View {
  const { formerSelf, promotion, asStandby, lastStatus, lastSlotHistory } = view.memory;
  const wasStandby = formerSelf?.role === 'replica' || formerSelf?.role === 'standby_leader';
  if (!wasStandby || promotion !== null || asStandby !== null || lastStatus === null) return view;
  if (formerSelf.timeline === null || formerSelf.timeline >= look.timeline) return view;
  if (formerSelf.extras?.systemIdentifier !== look.systemIdentifier) return view;
  const recorded = ofPresentCluster(lastSlotHistory, view.consul.keys, view.nowWallMs);
  if (recorded.some((entry) => entry.timeline >= look.timeline)) return view;
  const before = {
    timeline: formerSelf.timeline,
    verdicts: [...formerSelf.slots.values()],
    reached: formerSelf.xlogLocation,
    ...published(lastStatus),
  };
  return {
    ...view,
    memory: { ...view.memory, promotion: { timeline: look.timeline, atWallMs: view.nowWallMs, before } },
  };
}

/**
 * The knowledge for a run that began while nobody led, and whose server is then promoted: the positions that the last leader had
 * published or, if its `status` is gone, those of the slots here. There are no verdicts on them. Null = an earlier run's member key
 * says more, or there is nothing to record.
 */
export function standingUnderNobody(view: View, before: ServerLook): SlotsBeforePromotion | null {
  const { lastStatus, formerSelf } = view.memory;
  const own = { timeline: before.timeline, verdicts: [], reached: furthestOf(before) };
  if (lastStatus !== null) return formerSelf === null ? { ...own, ...published(lastStatus) } : null;
  const slots = logicalSlots(before).filter(({ name, temporary }) => !temporary && !isTemplateName(name));
  if (view.consul.keys === null || slots.length === 0) return null;
  return { ...own, published: new Map(slots.map(({ name, confirmedFlushLsn }) => [name, confirmedFlushLsn ?? 0n])) };
}

function published({ slots, extras }: Status): Pick<SlotsBeforePromotion, 'published' | 'remote'> {
  const followed = extras?.logical ?? new Map<string, unknown>();
  return {
    published: new Map([...slots].filter(([name]) => followed.has(name))),
    ...(extras?.remote === undefined ? {} : { remote: extras.remote }),
  };
}
