import { onceForEachPair } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { leaderName } from '../../domain/cluster.ts';
import { isPast } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot, Slot, Verdict } from '../../domain/slot.ts';
import { xidPrecedes } from '../../domain/xid.ts';
import { findSlot, type FollowedSlot, followedSlots, freshLook, ownUpstream } from '../../turn/select.ts';
import type { ConsulView, View } from '../../turn/view.ts';
import { lossOf, undecodableBecause } from './decodable.ts';
import { unprovenBecause } from './evidence.ts';
import { excludedBecause } from './exclusion.ts';
import { otherSlotBecause, predatesBecause, twoPhaseBecause } from './incarnation.ts';
import { methodsOf } from './method.ts';
import { followsRemoteSlots } from './standby-cluster.ts';

/**
 * What PostgreSQL's own synchronisation needs on a standby, in the order in which it is set. The last setting starts the worker,
 * which logs missing ones only in the server's log (FACTS 3).
 */
export const nativeSettings = [
  'hot_standby_feedback',
  'primary_slot_name',
  'dbname in primary_conninfo',
  'sync_replication_slots',
] as const;
export type NativeSetting = (typeof nativeSettings)[number];

/** How long this standby asks for a record of the running transactions after a change that such a record could help. */
const snapshotForMs = 5_000;
/** Positions are published up to two seconds late, so a slot is really ahead only when it stays ahead for longer. */
export const publishedWithinMs = 3_000;

/** The settings that are missing here for PostgreSQL's own synchronisation. */
export function missingNativeSettings({ settings }: ServerLook): readonly NativeSetting[] {
  const isSet: Readonly<Record<NativeSetting, boolean>> = {
    hot_standby_feedback: settings.hotStandbyFeedback,
    primary_slot_name: settings.primarySlotName !== '',
    'dbname in primary_conninfo': settings.upstreamDatabase !== null,
    sync_replication_slots: settings.syncReplicationSlots === true,
  };
  return nativeSettings.filter((name) => !isSet[name]);
}

/**
 * The followed slots that PostgreSQL should synchronise to this standby. None while the primary's slots are not known, or are of
 * another timeline.
 */
export function nativeSlots(view: View, look: ServerLook): readonly FollowedSlot[] {
  if (look.role !== 'standby' || excludedBecause(view) !== null || !isOnTimeline(view.consul, look)) return [];
  const methodOf = methodsOf(view, look);
  return (followedSlots(view) ?? []).filter((slot) => methodOf(slot) === 'native');
}

/** Whether this server is on the timeline of the primary that publishes. */
export function isOnTimeline(consul: ConsulView, look: ServerLook): boolean {
  return currentStatus(consul.keys)?.extras?.timeline === look.timeline;
}

/** Whether this standby streams from another standby or another site: PostgreSQL synchronises from the primary only. */
export function isCascade(view: View): boolean {
  if (followsRemoteSlots(view)) return true;
  const { keys } = view.consul;
  const upstream = ownUpstream(view);
  return keys !== null && upstream !== null && leaderName(keys) !== null && upstream !== leaderName(keys);
}

/**
 * The slots here that block PostgreSQL's synchronisation: they have the name of a slot that it should synchronise, but it did not
 * create them. A single one, even a physical one, stops the synchronisation of all slots (FACTS 3).
 */
export function nativeOrphans(view: View, look: ServerLook): readonly Slot[] {
  return nativeSlots(view, look).flatMap(({ name }) => {
    const slot = findSlot(look, name);
    return slot === undefined || isMadeByPostgres(slot) ? [] : [slot];
  });
}

function isMadeByPostgres(slot: Slot): slot is LogicalSlot {
  return slot.type === 'logical' && slot.synced;
}

/**
 * The slots that PostgreSQL has not created here, has not made persistent, has not brought up to the primary's present slot, or
 * whose decoding may lose changes. A temporary slot would be gone after a promotion.
 */
export function awaitedNativeSlots(view: View, look: ServerLook): readonly FollowedSlot[] {
  return nativeSlots(view, look).filter((followed) => {
    const slot = findSlot(look, followed.name);
    if (followed.report.invalidation !== null) return false;
    if (slot === undefined) return true;
    if (!isMadeByPostgres(slot)) return false;
    return slot.temporary || (undecodableBecause(view.ledger, slot) ?? differsBecause(view, followed, slot)) !== null;
  });
}

/**
 * Why the slot does not stand for the primary's. PostgreSQL matches slots by name, and leaves one untouched while the primary's
 * needs older WAL or catalog rows. Version 17 does not synchronise `two_phase_at` at all.
 */
export function differsBecause({ ledger }: View, followed: FollowedSlot, local: LogicalSlot): Reason | null {
  return (
    otherSlotBecause(followed, local) ??
    predatesBecause(ledger, followed, local) ??
    twoPhaseBecause(local, followed.report.twoPhaseAt)
  );
}

/** Where the leader does not publish `two_phase_at`, a slot without one waits for an upper bound. It is not replaced for that. */
function unknownTwoPhaseBecause({ memory }: View, { report }: FollowedSlot, local: LogicalSlot): Reason | null {
  if (report.twoPhaseAt !== undefined || isPast(local.twoPhaseAt, 0n)) return null;
  return twoPhaseBecause(local, memory.native.synced.get(local.name)?.twoPhaseBy);
}

/**
 * Whether a record of the running transactions may make a slot here usable. Asked for only some seconds, since it does not help a
 * slot whose consumer stands still.
 */
export function nativeWantsSnapshot(view: View): boolean {
  const look = freshLook(view.local);
  if (look === null || missingNativeSettings(look).length > 0 || nativeOrphans(view, look).length > 0) return false;
  return isWaitLively(view, snapshotForMs);
}

/** Whether slots are awaited, and their state here or on the primary has changed within this time. */
export function isWaitLively(view: View, withinMs: number): boolean {
  const { waiting, waitingFor } = view.memory.native;
  return waiting.slots.size > 0 && view.nowMs - Math.max(waiting.sinceMs, waitingFor.sinceMs) < withinMs;
}

/**
 * The verdict on a followed slot that PostgreSQL synchronises (S2). `ready` needs a persistent, valid slot that is not past its
 * consumer on the present primary. `synced` alone is no proof: it stays true after a promotion, so a former primary rejoins with
 * old ones. `local` undefined = no logical slot of this name exists.
 */
export function nativeVerdict(
  view: View,
  look: ServerLook,
  followed: FollowedSlot,
  local: LogicalSlot | undefined,
): Verdict {
  if (local?.synced !== true) {
    return notReady(stoppedBecause(view, look) ?? { code: 'not_synchronised' });
  }
  const loss = lossOf(local);
  if (loss !== null) return loss;
  if (local.temporary) return notReady(stoppedBecause(view, look) ?? temporaryBecause(followed, local));
  const flaw = unprovenBecause(view, look, followed, local) ?? unknownTwoPhaseBecause(view, followed, local);
  return flaw === null ? provenVerdict(view, followed, local) : notReady(flaw);
}

/** Whether the slot is proven to be at or behind its consumer: PostgreSQL moves it only up to the primary's slot. */
function provenVerdict(view: View, followed: FollowedSlot, local: LogicalSlot): Verdict {
  const from = view.memory.native.synced.get(local.name) ?? null;
  if (from === null) return notReady({ code: 'not_compared' });
  if (from.isConfirmed) return { kind: 'ready' };
  const positions = { position: from.position, confirmed: followed.position };
  if (view.nowMs - from.sinceMs < publishedWithinMs) return notReady({ code: 'published_behind', ...positions });
  return { kind: 'ahead', reason: { code: 'synchronised_ahead', ...positions } };
}

/** What stops PostgreSQL from synchronising any slot to this standby; null = nothing that is known. */
const stoppedBecause = onceForEachPair((view: View, look: ServerLook): Reason | null => {
  const lacking = missingNativeSettings(look);
  const orphans = nativeOrphans(view, look).map((slot) => slot.name);
  return lacking.length + orphans.length === 0 ? null : { code: 'synchronisation_stopped', lacking, orphans };
});

/** A slot stays temporary while the primary's slot begins before the first position from which this standby can decode. */
function temporaryBecause({ report }: FollowedSlot, local: LogicalSlot): Reason {
  const isEarlier = report.restartLsn !== null && local.restartLsn !== null && report.restartLsn < local.restartLsn;
  const isOlder =
    report.catalogXmin !== null && local.catalogXmin !== null && xidPrecedes(report.catalogXmin, local.catalogXmin);
  if (!isEarlier && !isOlder) return { code: 'not_persistent', skipped: local.syncSkipped ?? null };
  return {
    code: 'temporary_until_consumer',
    needs: { wal: isEarlier ? report.restartLsn : null, catalogRows: isOlder ? report.catalogXmin : null },
    here: { restartLsn: local.restartLsn, catalogXmin: local.catalogXmin },
  };
}

function notReady(reason: Reason): Verdict {
  return { kind: 'not_ready', reason };
}
