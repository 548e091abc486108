import { onceForEach, onceForEachPair, onceForLastTwo } from '../base/once.ts';
import { type ClusterTimes, isPausedUnder, timesUnder } from '../cluster/config.ts';
import { dueWallMs, requestIn } from '../cluster/handover.ts';
import { addressOf, currentStatus } from '../cluster/members.ts';
import { isSyncStandby } from '../cluster/sync.ts';
import { type ActionKind, attemptKey, type AttemptKey } from '../domain/action.ts';
import type { LogicalSlotReport, Status } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import { type Lane, slotLane } from '../domain/lane.ts';
import type { FailoverRequest } from '../domain/lead.ts';
import { type Lsn, minLsn } from '../domain/lsn.ts';
import { senderOf, type ServerLook } from '../domain/server.ts';
import {
  isInternalSlotName,
  type LogicalSlot,
  type PhysicalSlot,
  type Slot,
  tableSyncSlotPattern,
} from '../domain/slot.ts';
import { isTemplateName } from '../domain/template.ts';
import { endOfTimeline } from '../domain/timeline-end.ts';
import { isSameHost } from '../domain/url.ts';
import { toldPosition } from './failsafe-acceptance.ts';
import type { Failure, LocalView, SessionState, View } from './view.ts';

/** The cluster configuration in force; null = unknown, which never permits a change. */
export function configOf({ config }: View): DynamicConfig | null {
  return config;
}

/** Whether the cluster is known to be paused. */
export function isPaused(view: View): boolean {
  return isPausedUnder(view.config, view.consul.keys);
}

export function timesOf({ config }: View): ClusterTimes {
  return timesUnder(config);
}

/**
 * In synchronous mode nobody can take over before the leader has seen a standby stream and catch up. So members look at their
 * servers and publish as soon as they can. In other modes, and once a standby is synchronous, they save looks and writes.
 */
export function reportsPromptly(view: View): boolean {
  const config = configOf(view);
  // Patroni chooses its synchronous standbys without these reports.
  return (
    config?.lead.synchronousMode === true && config.patroni === null && !isSyncStandby(view.consul.keys, view.self.name)
  );
}

/** The newest look, only while the server answers. */
export function freshLook(local: LocalView): ServerLook | null {
  return local.contact.kind === 'good' ? local.look : null;
}

/** The id of this member's session; null = it has none. */
export function sessionId(session: SessionState): string | null {
  return session.kind === 'held' ? session.id : null;
}

/** Whether this member holds the leader key with its present session, as last read. */
export function holdsLeader(view: View): boolean {
  const leader = view.consul.keys?.leader ?? null;
  return leader !== null && leader.session !== null && leader.session === sessionId(view.session);
}

/** Where the present timeline begins; null = not known. */
export function beginningOf({ history }: LocalView, look: ServerLook): Lsn | null {
  return history?.timeline === look.timeline ? (history.switches.at(-1)?.lsn ?? null) : null;
}

/**
 * The position from which a consumer of the former timeline lacks changes. The old primary may have written more after the
 * timelines parted.
 */
export function lostFrom(position: Lsn, beginning: Lsn | null): Lsn {
  return beginning === null ? position : minLsn(position, beginning);
}

const slotIndex = onceForLastTwo((slots: readonly Slot[]) => {
  const byName = new Map<string, Slot>();
  for (const slot of slots) if (!byName.has(slot.name)) byName.set(slot.name, slot);
  const logical = slots.filter((slot) => slot.type === 'logical');
  return {
    byName,
    logical,
    synced: logical.filter((slot) => slot.synced),
    physical: slots.filter((slot) => slot.type === 'physical'),
  };
});

export function logicalSlots(look: ServerLook): readonly LogicalSlot[] {
  return slotIndex(look.slots).logical;
}

/** The slots that PostgreSQL's own synchronization has made. */
export function syncedSlots(look: ServerLook): readonly LogicalSlot[] {
  return slotIndex(look.slots).synced;
}

export function physicalSlots(look: ServerLook): readonly PhysicalSlot[] {
  return slotIndex(look.slots).physical;
}

export function findSlot(look: ServerLook, name: string): Slot | undefined {
  return slotIndex(look.slots).byName.get(name);
}

/**
 * Whether `ignore_slots` covers the slot. Declared slots are never ignored: nobody would follow them, so each failover would
 * re-create them without the changes before. Next to a Patroni, `ignore_slots` usually matches every logical slot. An unknown
 * configuration may cover any slot.
 */
export function isIgnored(config: Pick<DynamicConfig, 'ignoreSlots' | 'slots'> | null, slot: NamedSlot): boolean {
  if (config === null) return true;
  if (config.slots.get(slot.name)?.type === slot.type) return false;
  return config.ignoreSlots.some(
    (matcher) =>
      (matcher.name === undefined || matcher.name === slot.name) &&
      (matcher.type === undefined || matcher.type === slot.type) &&
      (matcher.database === undefined || (slot.type === 'logical' && matcher.database === slot.database)) &&
      (matcher.plugin === undefined || (slot.type === 'logical' && matcher.plugin === slot.plugin)),
  );
}

type NamedSlot = Pick<PhysicalSlot, 'type' | 'name'> | Pick<LogicalSlot, 'type' | 'name' | 'database' | 'plugin'>;

/** Slots that are never followed: temporary ones, and PostgreSQL's own. Those of a table synchronization have rules of their own. */
export function isTransient(slot: Slot): boolean {
  return slot.temporary || isInternalSlotName(slot.name);
}

/** A logical slot that standbys should have, as the primary's `status` describes it. */
export interface FollowedSlot {
  readonly name: string;
  readonly report: LogicalSlotReport;
  /** The consumer's confirmed position on the primary. */
  readonly position: Lsn;
}

/** The logical slots that standbys should have; null = not known (no leader, or its status is not there yet). */
export const followedSlots = onceForEach((view: View): readonly FollowedSlot[] | null => {
  const status = currentStatus(view.consul.keys);
  // The remote primary has not answered yet, so its slots are not known.
  if (status?.extras == null || status.extras.remote?.atWallMs === 0) return null;
  const published = publishedSlots(status);
  if (view.memory.lead.failsafe.acceptance === null) return published;
  // In failsafe mode the leader's question contains the positions of its slots.
  return published.map((slot) => {
    const told = toldPosition(view, slot.name);
    return told !== null && told > slot.position ? { ...slot, position: told } : slot;
  });
});

export const publishedSlots = onceForEach((status: Status): readonly FollowedSlot[] => {
  const followed: FollowedSlot[] = [];
  for (const [name, report] of status.extras?.logical ?? []) {
    const position = status.slots.get(name);
    // Such slots are never followed, even if somebody has written them into `status`.
    if (position === undefined || isTemplateName(name) || tableSyncSlotPattern.test(name)) continue;
    followed.push({ name, report, position });
  }
  return followed.sort((a, b) => (a.name < b.name ? -1 : 1));
});

export function localLogical(look: ServerLook, name: string): LogicalSlot | null {
  const slot = findSlot(look, name);
  return slot?.type === 'logical' ? slot : null;
}

/** The followed slots by name; empty while they are not known. */
export function followedByName(view: View): ReadonlyMap<string, FollowedSlot> {
  return indexed(followedSlots(view));
}

const indexed = onceForEach((followed: readonly FollowedSlot[] | null): ReadonlyMap<string, FollowedSlot> => {
  const slots = new Map<string, FollowedSlot>();
  for (const slot of followed ?? []) slots.set(slot.name, slot);
  return slots;
});

/** The followed slots whose names this server lacks. */
export const missingAmong = onceForEachPair(
  (followed: readonly FollowedSlot[], look: ServerLook): readonly FollowedSlot[] =>
    followed.filter(({ name }) => findSlot(look, name) === undefined),
);

/** The logical slots of this server that are not among the followed ones. */
export const slotsBesides = onceForEachPair(
  (followed: readonly FollowedSlot[], look: ServerLook): readonly LogicalSlot[] => {
    const names = indexed(followed);
    return logicalSlots(look).filter(({ name }) => !names.has(name));
  },
);

/**
 * The member that this server streams from: the one whose connection URL has the receiver's host and port; else the one
 * that the tag `replicatefrom` names; else the leader when the receiver's slot is active there.
 */
export const ownUpstream = onceForEach((view: View): string | null => {
  const look = view.local.look;
  const keys = view.consul.keys;
  if (look?.role !== 'standby' || keys === null) return null;
  const sender = senderOf(look);
  for (const [name, key] of keys.members) {
    const address = name === view.self.name ? null : addressOf(key);
    if (address !== null && address.port === sender?.port && isSameHost(address.host, sender.host)) return name;
  }
  const wanted = view.self.tags.replicatefrom;
  if (wanted !== null && keys.members.has(wanted)) return wanted;
  const slot = look.settings.primarySlotName;
  for (const [name, key] of keys.members) {
    if (name !== view.self.name && key.value?.extras?.physical.get(slot)?.active === true) return name;
  }
  return null;
});

/** The failures of an action on this slot since its last success. */
export function slotFailure({ failures }: View, kind: ActionKind, slot: string): Failure | undefined {
  return failures.size === 0 ? undefined : failures.get(attemptKey({ kind, about: [slot] }));
}

/** Whether an action of the agent on the slot is running, or newer than the look. The slot may be active for that reason alone. */
export function isTouched({ running, unconfirmed }: View, slot: string): boolean {
  return running.has(slotLane(slot)) || unconfirmed.has(slotLane(slot));
}

/**
 * The last failure of an action; null = none, or the server did not answer. That is a problem of its own and says nothing about
 * this action.
 */
export function answeredFailure({ failures }: View, key: AttemptKey): Failure | null {
  const failure = failures.get(key) ?? null;
  return failure === null || failure.trouble === null || failure.trouble === 'refused' ? failure : null;
}

/**
 * Whether a write or change of this lane has not been observed yet. The wait ends after some seconds, since an observation can be
 * lost.
 */
export function isUnconfirmed(view: View, lane: Lane): boolean {
  return view.nowMs < (view.unconfirmed.get(lane)?.untilMs ?? -Infinity);
}

/** The members that wait for a record of the running transactions, and whose sessions are alive; sorted. */
export function membersWaiting(view: View): readonly string[] {
  return [...(view.consul.keys?.members ?? [])]
    .filter(
      ([name, key]) => name !== view.self.name && key.session !== null && key.value?.extras?.wantsSnapshot === true,
    )
    .map(([name]) => name)
    .sort();
}

/** Whether the member has made a bid since the leader key became vacant. A bid also says that its server accepts no writes. */
export function hasBidSinceVacant(view: View, member: string): boolean {
  const after = view.consul.keys?.members.get(member)?.value?.extras?.bid?.after ?? -1;
  return after >= (view.memory.lead.vacant?.after ?? 0);
}

/** Where the cluster's history leaves this timeline; null = the key `history` does not say. */
export function branchPoint({ consul }: View, timeline: number): Lsn | null {
  return endOfTimeline(consul.keys?.history?.value ?? [], timeline);
}

/** The operator's request once its time has come, by this member's clock or by the leader's; null = none. */
export function dueRequest({ consul: { keys }, memory, nowWallMs }: View): FailoverRequest | null {
  const request = requestIn(keys);
  return request !== null && (nowWallMs >= dueWallMs(request) || memory.lead.request?.wasCalled === true)
    ? request
    : null;
}

/** A manual failover to this member: the request names no present leader, and the operator accepts the loss. */
export function isManualFailover(view: View): boolean {
  const request = dueRequest(view);
  return request?.leader === null && request.candidate === view.self.name;
}
