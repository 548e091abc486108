import { onceForEachPair } from '../../base/once.ts';
import { leaderName, type LogicalSlotReport } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot, type Method } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { xidPrecedes } from '../../domain/xid.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, findSlot, type FollowedSlot, followedSlots, logicalSlots, ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { followsRemoteSlots } from './standby-cluster.ts';

/** The first major version that can create and copy logical slots on a standby (FACTS 2). */
export const templatesSince = 16;
/** The first major version that synchronises slots marked with `failover` (FACTS 3). */
export const nativeSince = 17;
/**
 * How long a former cascading standby keeps its method. After a failover, cascading standbys stream from the new primary until
 * their own upstream is back. What PostgreSQL took over in that time, it would neither move nor release any more (N5).
 */
const formerCascadeForMs = 30_000;

/**
 * How a followed slot gets onto this standby and moves there. There must be exactly one method at a time. PostgreSQL stops
 * synchronising all slots when it finds a slot of the same name that it did not create.
 */
export function methodOf(view: View, look: ServerLook, followed: FollowedSlot): Method {
  return methodsOf(view, look)(followed);
}

/** The same for many slots, so that what they share is computed once. */
export const methodsOf = onceForEachPair((view: View, look: ServerLook): ((followed: FollowedSlot) => Method) => {
  const wanted = configOf(view)?.failoverSlots.method;
  if (wanted === 'file_copy' || majorOf(look.versionNum) < templatesSince) return () => 'file_copy';
  const { hasPassedTrial } = view.memory.native;
  let isNative: boolean | undefined;
  return ({ name, report }) => {
    const isForPostgres = report.failover && (isNative ??= mayBeNative(view, look));
    if (isForPostgres && (hasPassedTrial || !hasUnmarkedCopy(look, name))) return 'native';
    // PostgreSQL drops two_phase when it copies a slot, so the copy would be a different slot.
    return report.twoPhase ? 'file_copy' : 'template';
  };
});

function mayBeNative(view: View, look: ServerLook): boolean {
  const wanted = configOf(view)?.failoverSlots.method;
  if (wanted === 'file_copy') return false;
  return isNativePossible(view, look) && (wanted !== 'template' || isSyncOn(look));
}

/**
 * The slots that got the `failover` mark after this standby had copied them. PostgreSQL takes one over only after its copy has been
 * dropped, and may then be unable to log in to the primary. So each keeps its method until a trial has passed.
 */
export function copiesToHandOver(view: View, look: ServerLook): readonly FollowedSlot[] {
  const copied = (followedSlots(view) ?? []).filter(
    ({ name, report }) => report.failover && hasUnmarkedCopy(look, name),
  );
  return copied.length > 0 && mayBeNative(view, look) ? copied : [];
}

/** A marked slot that PostgreSQL did not synchronize is a former primary's leftover, not a copy that was ready here. */
function hasUnmarkedCopy(look: ServerLook, name: string): boolean {
  const slot = findSlot(look, name);
  if (slot?.type !== 'logical' || slot.synced || slot.failover || slot.temporary) return false;
  return invalidationOf(slot) === null && slot.walOnDisk !== false;
}

/**
 * Whether PostgreSQL can synchronise slots to this standby. It synchronises from the primary only, never to cascading standbys.
 * It also can't take over slots here while a slot on the primary begins before all of them.
 */
export function isNativePossible(view: View, look: ServerLook): boolean {
  const { keys } = view.consul;
  if (majorOf(look.versionNum) < nativeSince || followsRemoteSlots(view)) return false;
  if (keys === null || ownUpstream(view) !== leaderName(keys)) return false;
  return !mayBeCascadeAgain(view, look) && !isTooEarlyToTakeOver(view, look);
}

/** Whether this server was a cascading standby until a moment ago, and PostgreSQL has not begun to synchronise here. */
function mayBeCascadeAgain(view: View, look: ServerLook): boolean {
  const { cascadeUntilMs } = view.memory.native;
  if (cascadeUntilMs === null || view.nowMs - cascadeUntilMs >= formerCascadeForMs) return false;
  return !isSyncOn(look) && !logicalSlots(look).some((slot) => slot.synced);
}

/**
 * PostgreSQL creates a slot here only if this standby still has the WAL and catalog rows that the primary's slot needs. Only
 * slots keep those. A former cascading standby has copies from templates, which begin later than the originals. These copies stay
 * usable until the consumers have passed the oldest of them. Dropped earlier, they would leave every slot with an absent consumer
 * unusable here.
 */
function isTooEarlyToTakeOver(view: View, look: ServerLook): boolean {
  if (followedSlots(view)?.some(({ report }) => report.failover) !== true) return false;
  const here = logicalSlots(look).filter((slot) => invalidationOf(slot) === null && slot.walOnDisk !== false);
  if (here.some((slot) => slot.synced)) return false;
  const names = new Set(here.map((slot) => slot.name));
  return (followedSlots(view) ?? [])
    .filter(({ name, report }) => report.failover && report.invalidation === null && names.has(name))
    .some(({ report }) => here.every((slot) => isEarlier(report, slot)));
}

/** Whether the primary's slot needs older WAL or catalog rows than the slot here holds. */
function isEarlier(report: LogicalSlotReport, { restartLsn, catalogXmin }: LogicalSlot): boolean {
  if (report.restartLsn === null || report.catalogXmin === null || restartLsn === null || catalogXmin === null)
    return true;
  return report.restartLsn < restartLsn || xidPrecedes(report.catalogXmin, catalogXmin);
}

function isSyncOn(look: ServerLook): boolean {
  return look.settings.syncReplicationSlots === true;
}

/** Whether a standby may be restarted to get this slot (`failover_slots.restart`). */
export function mayRestartFor(view: View, look: ServerLook): boolean {
  const config = configOf(view);
  if (config === null) return false;
  const { restart, method } = config.failoverSlots;
  const isOnlyWay = method === 'file_copy' || majorOf(look.versionNum) < templatesSince;
  // A slot whose consumer is away may be too old for every other method.
  const isLastResort = mandateOf(view.self).runsServer && method !== 'template';
  return restart === null ? isOnlyWay || isLastResort : restart === 'allow';
}

/** Why no file copy can be made on this standby, whatever the configuration allows; null = no obstacle is known. */
export function whyNoRestart({ unrestartable }: ServerLook): string | null {
  return unrestartable === undefined ? null : `this agent cannot restart its server: ${unrestartable}`;
}
