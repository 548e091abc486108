// Feedback along a cascade: how a copy's catalog rows are protected on the primary.
//
// A copy trails its consumer, so it needs catalog rows that the consumer's own slot has already released. VACUUM on the primary
// removes those unless the copy's `catalog_xmin` reaches it. That takes `hot_standby_feedback` and a physical slot on every
// link:
//
//   primary <- physical slot, feedback <- standby <- physical slot, feedback <- standby with the copy
//
// Turning feedback on everywhere would let any long query on any standby hold back VACUUM. Turning it on only where there are
// copies leaves a gap at each standby in between. So a member publishes `needs_feedback`, and its upstream's agent turns
// feedback on if it or any member below it needs that (`view/feedback.ts`, `plan/feedback.ts`). It is reset only if the agent
// had set it and the primary's slots are known. A stale value on the upstream is cleared by switching feedback off for a moment.
//
// A setting proves nothing, because feedback is sent every ten seconds and a slot may be missing or invalidated. So each member
// publishes the `catalog_xmin` of its physical slots, and `protectionOf` walks up the links and compares each with the copy's.
//
// The protection covers only what was still there when it began. The agent notes the `catalog_xmin` of the primary's slot at
// that moment, and `protection.ts` requires that the copy needs nothing older, or from 16 on has survived the replay up to
// there. That value must have been read after the links were protected, but the reports come from different hosts and Consul
// does not show when each was made. So the leader publishes `members_index`, the newest report of an upstream standby that it
// had seen before it read its slots. The protection begins only with a `status` that covers every link's report.

import { onceForEach, onceForEachPair, onceForEveryKey } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { type ClusterKeys, leaderName, type PhysicalSlotReport } from '../../domain/cluster.ts';
import type { Reason } from '../../domain/reason.ts';
import type { RemoteReport } from '../../domain/remote-slots.ts';
import type { ServerLook } from '../../domain/server.ts';
import { type Xid, xidPrecedesOrEquals } from '../../domain/xid.ts';
import { ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { mayPredateCopy } from './older-copy.ts';

/** Whether catalog rows back to some xid are protected on every link from a standby to the primary. */
export type Protection =
  /**
   * `confirmed`: the primary read its slots after it had seen every report of the members in between. So the catalog_xmin of its
   * slots dates from a protected chain. The link's report is also newer than the copy. Protection needs this only to begin.
   */
  { readonly kind: 'protected'; readonly confirmed: boolean } | { readonly kind: 'unprotected'; readonly why: Reason };

/**
 * Checks every link up to the primary. On each one, the lower server's physical slot must hold a catalog_xmin that is not newer
 * than `catalogXmin`. This needs hot_standby_feedback and a physical slot on each link (FACTS 2).
 */
export function protectionOf(view: View, catalogXmin: Xid): Protection {
  return protectionsIn(view)(catalogXmin);
}

const protectionsIn = onceForEach((view: View) => onceForEveryKey((xmin: Xid) => checkLinks(view, xmin)));

/** A cascade with more links than this is taken to be a circle. */
const mostLinks = 16;

function checkLinks(view: View, catalogXmin: Xid): Protection {
  const keys = view.consul.keys;
  const look = view.local.look;
  const status = currentStatus(keys);
  if (keys === null || look === null || status?.extras == null) return unprotected({ code: 'primary_status_unknown' });
  if (!look.settings.hotStandbyFeedback) return unprotected({ code: 'feedback_off' });
  const leader = leaderName(keys);
  if (leader === view.self.name && status.extras.remote !== undefined)
    return protectionByRemote(view, status.extras.remote, look.settings.primarySlotName, catalogXmin);
  let lower = view.self.name;
  let slot: string | null = look.settings.primarySlotName;
  let upstream = ownUpstream(view);
  let confirmed = !mayPredateCopy(view, upstream === leader);
  for (let depth = 0; depth < mostLinks; depth += 1) {
    if (slot === null || slot === '') return unprotected({ code: 'no_physical_slot', member: lower });
    if (upstream === null) return unprotected({ code: 'upstream_unknown', member: lower });
    const link = upstream === leader ? status.extras.physical.get(slot) : upstreamLink(keys, upstream, slot);
    if (link?.invalidation !== undefined)
      return unprotected({ code: 'link_invalidated', slot, upstream, by: link.invalidation });
    if (link === undefined && upstream === leader)
      return unprotected({ code: 'no_feedback_received', slot, upstream, isMissing: true });
    if (link?.catalogXmin == null) return unprotected({ code: 'no_feedback_received', slot, upstream });
    if (!xidPrecedesOrEquals(link.catalogXmin, catalogXmin))
      return unprotected({ code: 'link_protects_less', slot, upstream, from: link.catalogXmin });
    if (upstream === leader) return { kind: 'protected', confirmed };
    const key = keys.members.get(upstream);
    if ((key?.modifyIndex ?? 0) > status.extras.membersIndex) confirmed = false;
    lower = upstream;
    slot = key?.value?.extras?.primarySlotName ?? null;
    upstream = key?.value?.extras?.upstream ?? null;
  }
  return unprotected({ code: 'circular_replication' });
}

/**
 * What the upstream reports about the physical slot that this server streams through; null = not known. In a standby cluster, no
 * link protects more than the leader's own link to the remote primary.
 */
export const ownLink = onceForEachPair(
  (view: View, look: ServerLook): Pick<PhysicalSlotReport, 'catalogXmin'> | null => {
    const { keys } = view.consul;
    const upstream = ownUpstream(view);
    const status = currentStatus(keys)?.extras;
    const remote = status?.remote;
    if (keys === null) return null;
    const leader = leaderName(keys);
    if (remote !== undefined && leader === view.self.name) {
      const hasAnswered = remote.atWallMs !== 0;
      return hasAnswered ? remote : null;
    }
    if (upstream === null || remote?.catalogXmin === null) return null;
    const extras = upstream === leader ? status : keys.members.get(upstream)?.value?.extras;
    const link = extras?.physical.get(look.settings.primarySlotName) ?? null;
    // Feedback has no effect on an invalidated slot.
    return link?.invalidation === undefined ? link : null;
  },
);

/**
 * The leader of a standby cluster streams from the remote primary. That server reports its physical and logical slots in one
 * answer, so nothing can change between the two.
 */
function protectionByRemote(
  view: View,
  { catalogXmin: held }: RemoteReport,
  slot: string,
  catalogXmin: Xid,
): Protection {
  const upstream = 'the remote primary';
  if (held === null) return unprotected({ code: 'no_feedback_received', slot, upstream });
  if (xidPrecedesOrEquals(held, catalogXmin)) return { kind: 'protected', confirmed: !mayPredateCopy(view, false) };
  return unprotected({ code: 'link_protects_less', slot, upstream, from: held });
}

/** A slot on a standby protects nothing on the primary unless that standby sends feedback too. */
function upstreamLink(keys: ClusterKeys, upstream: string, slot: string): PhysicalSlotReport | undefined {
  const extras = keys.members.get(upstream)?.value?.extras ?? null;
  return extras?.hotStandbyFeedback === true ? extras.physical.get(slot) : undefined;
}

function unprotected(why: Reason): Protection {
  return { kind: 'unprotected', why };
}
