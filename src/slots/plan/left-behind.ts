import { typed } from '../../base/command.ts';
import { currentStatus } from '../../cluster/members.ts';
import { missingMembersIn } from '../../cluster/roster.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot, type PhysicalSlot, tableSyncSlotPattern } from '../../domain/slot.ts';
import { tableOfSlot } from '../../domain/table-sync.ts';
import { isTemplateName } from '../../domain/template.ts';
import { readTimestamp } from '../../domain/timestamp.ts';
import { followedSlots, isIgnored, physicalSlots, slotsBesides } from '../../turn/select.ts';
import { isConfiguredByOthers, siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from '../view/cluster-slots.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { isLastCopy, isUsableLastCopy } from '../view/last-copy.ts';
import { isCascade } from '../view/native.ts';
import { wantedPhysicalSlots } from '../view/physical-slots.ts';
import { isForMembersElsewhere, isOwnSlot, usersOf } from '../view/slot-users.ts';
import { followedTableSyncs, hasTableWorker } from '../view/table-syncs.ts';
import { isSynchronisedHere } from './native.ts';
import { handMadeMemberSlots, holdsXmin } from './physical-slots.ts';

/** Within this time after a promotion, clients have returned and Patroni has advanced its slots. */
const settledAfterMs = 30_000;

/** Unused slots that retain WAL or rows, and that the agent may neither advance nor drop. */
export function leftBehindProblems(view: View, look: ServerLook): readonly Problem[] {
  if (view.config === null || view.ledger === null) return [];
  if (currentStatus(view.consul.keys)?.extras?.timeline !== look.timeline) return [];
  const followed = excludedBecause(view) === null ? followedSlots(view) : null;
  const slots = followed === null ? look.slots : [...physicalSlots(look), ...slotsBesides(followed, look)];
  return slots.flatMap((slot): readonly Problem[] => {
    if (slot.active || slot.restartLsn === null || slot.walStatus === 'lost') return [];
    if (slot.type === 'logical' && tableSyncSlotPattern.test(slot.name)) return tableSyncProblems(view, look, slot);
    const why = slot.type === 'logical' ? logicalBecause(view, look, slot) : physicalBecause(view, look, slot);
    if (why === null || slot.temporary) return [];
    const retained = slot.type === 'logical' || holdsXmin(slot) ? 'retains WAL and blocks VACUUM' : 'retains WAL';
    const isDeclared = view.config?.slots.has(slot.name) === true;
    return [
      {
        code: 'slot_left_behind',
        subject: slot.name,
        severity: 'warning',
        what: `the unused ${slot.type} slot ${slot.name} ${retained}: ${why}`,
        fix:
          slot.type === 'logical' && isLastCopy(view, slot)
            ? hints.slot_left_behind.lastCopy
            : hints.slot_left_behind.unused(siteOf(view), slot.name, isDeclared),
      },
    ];
  });
}

/**
 * On a primary only the subscriber knows whether it still needs a table synchronization slot. It may have dropped the original just
 * before this copy was promoted. On a standby, these are the slots that `planTableSyncs` may not drop.
 */
function tableSyncProblems(view: View, look: ServerLook, slot: LogicalSlot): readonly Problem[] {
  const { name } = slot;
  const problem = (why: string, fix: Advice): readonly Problem[] => [
    {
      code: 'slot_left_behind',
      subject: name,
      severity: 'warning',
      what: `the unused table synchronization slot ${name} retains WAL and blocks VACUUM: ${why}`,
      fix,
    },
  ];
  if (slot.temporary || invalidationOf(slot) !== null || hasTableWorker(look, slot)) return [];
  const drop = hints.slot_left_behind.unused(siteOf(view), name, false);
  const stage = currentStatus(view.consul.keys)?.extras?.tableSyncs?.get(name)?.stage;
  if (look.role === 'primary') {
    return stage === 'overdue'
      ? problem(
          'no subscription is connected under its name',
          hints.slot_left_behind.tableSync(siteOf(view), name, typed(tableOfSlot(name))),
        )
      : [];
  }
  if (isConsumersOwn(view.ledger, look, slot) || followedTableSyncs(view).some((kept) => kept.name === name)) return [];
  if (slot.synced) {
    // `native_stuck` reports it on a cascading standby.
    return look.settings.syncReplicationSlots === true || isCascade(view) || isSynchronisedHere(view, look)
      ? []
      : problem(
          'only PostgreSQL can drop it, and its slot synchronization is off',
          hints.slot_left_behind.synchronized(siteOf(view)),
        );
  }
  if (isIgnored(view.config, slot)) return problem('ignore_slots covers it', drop);
  return view.config?.failoverSlots.dropExtraSlots === false
    ? problem('failover_slots.drop_extra_slots is off', drop)
    : [];
}

/** The reasons for which `dropLeftovers` keeps a slot for good. A consumer's own slot has a problem of its own. */
function logicalBecause(view: View, look: ServerLook, slot: LogicalSlot): string | null {
  const { keys } = view.consul;
  if (look.role === 'primary' || keys === null || slot.synced || isTemplateName(slot.name)) return null;
  if (currentStatus(keys)?.extras?.logical.has(slot.name) === true && excludedBecause(view) === null) return null;
  if (invalidationOf(slot) !== null || isConsumersOwn(view.ledger, look, slot)) return null;
  // The report of the loss names this copy as the way back.
  if (isUsableLastCopy(view, look, slot)) return null;
  if (isIgnored(view.config, slot)) {
    const onPrimary = keys.members.get(leaderName(keys) ?? '')?.value?.slots.get(slot.name)?.position ?? null;
    return isFromBeforePromotion(view, slot.confirmedFlushLsn, onPrimary)
      ? 'it has not moved since the last promotion, and ignore_slots covers it'
      : null;
  }
  if (isLastCopy(view, slot)) return 'it is kept as the last copy of a slot that the primary has lost';
  return view.config?.failoverSlots.dropExtraSlots === false
    ? 'it is not followed here, and failover_slots.drop_extra_slots is off'
    : null;
}

function physicalBecause(view: View, look: ServerLook, slot: PhysicalSlot): string | null {
  const { name, restartLsn } = slot;
  const extras = currentStatus(view.consul.keys)?.extras;
  if (view.ledger?.slots.get(name)?.made === true && view.config?.slots.has(name) === false) return null;
  const isAdvanced = wantedPhysicalSlots(view).has(name) || extras?.retiring?.has(name) === true;
  if (look.role === 'standby') {
    // `idle_slot_xmin` reports those with an xmin.
    if (isAdvanced || holdsXmin(slot) || handMadeMemberSlots(view, look).includes(slot)) return null;
    return isFromBeforePromotion(view, restartLsn, extras?.physical.get(name)?.restartLsn ?? null)
      ? 'it has not moved since the last promotion'
      : null;
  }
  const isOrphaned = holdsXmin(slot) && !isOwnSlot(view, look, name) && hasNoMember(view, slot);
  if (isOrphaned) return 'no member streams through it';
  // Patroni looks after the slots of its members. A slot that slotkeeper made is recreated without its xmin.
  if (view.config?.patroni !== null || (isAdvanced && view.ledger?.slots.get(name)?.made === true)) return null;
  const isStale = !isAdvanced && isFromBeforePromotion(view, restartLsn, null);
  if ((holdsXmin(slot) || isStale) && isForMembersElsewhere(view, look, slot))
    return 'its member does not stream from this server';
  const isLeftFromStandby = isStale && name === look.settings.primarySlotName;
  if (isLeftFromStandby && usersOf(view.consul, view.self.name, name).length === 0)
    return 'this server used that name as a standby, and nothing has moved the slot since its promotion';
  return holdsXmin(slot) && isStale ? 'it has not moved since the last promotion' : null;
}

/** Only a standby sends an xmin, so this one has left the cluster, or is down and has no agent. A missing member is reported itself. */
function hasNoMember(view: View, slot: PhysicalSlot): boolean {
  const { consul, self } = view;
  if (!isConfiguredByOthers(view) || consul.keys === null || isIgnored(view.config, slot)) return false;
  return missingMembersIn(consul.keys).length === 0 && usersOf(consul, self.name, slot.name).length === 0;
}

/** `onPrimary`: the position of the primary's slot of that name. While that stays behind too, this one may be its copy. */
function isFromBeforePromotion({ consul, nowWallMs }: View, position: Lsn | null, onPrimary: Lsn | null): boolean {
  const promotedAt = settledPromotion(consul.keys, nowWallMs);
  if (promotedAt === null || position === null) return false;
  return position <= promotedAt && (onPrimary === null || onPrimary > promotedAt);
}

/** Where the present timeline begins; null = it is the first, or it began only a moment ago. */
function settledPromotion(keys: ClusterKeys | null, nowWallMs: number): Lsn | null {
  const last = keys?.history?.value?.at(-1);
  if (last === undefined) return null;
  const atWallMs = readTimestamp(last.timestamp ?? '')?.atWallMs ?? -Infinity;
  return nowWallMs - atWallMs >= settledAfterMs ? last.lsn : null;
}
