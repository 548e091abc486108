// The key `status`: what the leader publishes about its slots, and how often.
//
// Standbys learn of slots only from this key, and a consumer receives again what it has confirmed since the last write. Writing
// every confirmation would cost a Raft write and a turn of every agent. Writing at an interval would delay a new slot, and the
// one confirmation of a quiet consumer, by that interval.
//
// So `statusChange` ranks the difference. What standbys or a successor wait for is written at once: a slot that appears, changes
// or disappears, the term, the timeline and a higher ceiling. Positions use a budget of up to ten writes that refills by one a
// second (`agent/view/memory.ts`), so a single confirmation reaches the standbys immediately. A busy consumer exhausts it, and
// is then published every two seconds, or every second in synchronous mode, because a higher rate would dominate the agents' CPU
// time. The cost is up to two seconds of duplicates after a failover.
//
// Each write is a transaction that checks the leader's lock, so a deposed leader cannot overwrite its successor. Only the final
// positions, which are written after the release of the key, check the version of `status` instead. The value carries the term,
// which is the leader key's `ModifyIndex`. A standby can thus tell the new leader's `status` from the one left behind.

import { equal } from '../../base/equal.ts';
import { onceForEach, onceForEachPair } from '../../base/once.ts';
import { isDropAcknowledged } from '../../cluster/losses.ts';
import { memberSlotIn, serviceNamesReport } from '../../cluster/names.ts';
import { isCompactStatusWanted } from '../../cluster/status-format.ts';
import {
  lackedOfSite,
  type LogicalSlotReport,
  type LostSlot,
  otherSiteOf,
  type PhysicalSlotReport,
  type Status,
  type StatusExtras,
} from '../../domain/cluster.ts';
import { remainsOf } from '../../domain/local.ts';
import { droppedOnPrimary } from '../../domain/loss.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { RemoteReport } from '../../domain/remote-slots.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot, tableSyncSlotPattern } from '../../domain/slot.ts';
import { driftBytes } from '../../domain/status-pace.ts';
import { isTemplateName } from '../../domain/template.ts';
import {
  beginningOf,
  configOf,
  findSlot,
  freshLook,
  isTransient,
  logicalSlots,
  lostFrom,
  physicalSlots,
} from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { dropOfPublished } from '../view/drop-records.ts';
import { isMarkedSoon } from '../view/marks.ts';
import { retainedSlots } from '../view/member-slots.ts';
import { hasMemberSlots, wantedPhysicalSlots } from '../view/physical-slots.ts';
import { wantedCeiling } from '../view/positions.ts';
import { remoteReserve } from '../view/remote-reserve.ts';
import { toldOtherSite, toldRemoteSlots, withRemoteLink } from '../view/remote-slots.ts';
import { incarnationOf } from '../view/retirement.ts';
import { skippedWal } from '../view/skipped-wal.ts';
import { followsRemoteSlots, standbyClusterOf } from '../view/standby-cluster.ts';
import { unprotectedSlots } from '../view/unprotected.ts';
import { loginsToPublish } from './consumer-logins.ts';
import { isMade, isWanted, retirementReport, retiringSlots } from './retiring-slots.ts';
import { gateReport } from './standby-gate.ts';
import { lostShownMs, wantedTableSyncs } from './table-sync-status.ts';
import { templateLsn } from './template-limit.ts';

/**
 * The logical slots of this primary that standbys should have: declared, matched by the filter, or retiring. A slot that
 * differs from its declaration stays followed, because its consumer would miss it after a failover. `declaredSlotProblems`
 * reports the conflict.
 */
export const followedOnPrimary = onceForEachPair((view: View, look: ServerLook): readonly LogicalSlot[] => {
  const { config } = view;
  return logicalSlots(look).filter((slot) => {
    if (isTransient(slot) || isTemplateName(slot.name)) return false;
    if (slot.confirmedFlushLsn === null) return false;
    // Without a configuration the followed slots stay the same. Otherwise standbys would drop them.
    if (config === null) return view.memory.lastStatus?.extras?.logical.has(slot.name) === true || isMade(view, slot);
    return isWanted(view, config, look, slot) || retiringSlots(view).has(slot.name);
  });
});

/** The wanted value of the key `status`; null while too little is known about this server. */
export function wantedStatus(view: View): Status | null {
  const look = freshLook(view.local);
  const leader = view.consul.keys?.leader ?? null;
  if (look === null || leader === null || view.ledger === null) return null;
  // The leader of a standby cluster publishes the end of the WAL that it has received, and at most the remote primary's slots.
  const end = furthestOf(look);
  if (end === null) return null;
  const followed = look.role === 'primary' ? followedOnPrimary(view, look) : [];
  const remote = isToldOfRemote(view, look) ? toldRemoteSlots(view, look) : null;
  const isOfOtherSite = look.role === 'standby' && remote === null && standbyClusterOf(view) !== null;
  const otherSite = isOfOtherSite ? toldOtherSite(view, look) : null;
  const slots = new Map<string, Lsn>(remote?.positions);
  for (const slot of followed) if (slot.confirmedFlushLsn !== null) slots.set(slot.name, slot.confirmedFlushLsn);
  for (const [name, lsn] of physicalPositions(view, look, end)) slots.set(name, lsn);
  const ownReserve = look.role === 'primary' ? look.settings.walReserve : undefined;
  const reserve = remote === null ? ownReserve : remoteReserve(view, look);
  const tableSyncs = wantedTableSyncs(view, look);
  const logical = remote?.logical ?? new Map(followed.map((slot) => [slot.name, reportOf(view, look, slot)]));
  const logins = loginsToPublish(view.memory.lastStatus?.extras?.consumerLogins, look.consumerLogins, logical);
  const skipped = look.role === 'primary' ? skippedWal(view, look, end) : [];
  const extras: StatusExtras = {
    term: leader.modifyIndex,
    timeline: look.timeline,
    membersIndex: view.memory.membersIndex.proven,
    logical,
    ...(isCompactStatusWanted(view.consul.keys, view.config, logical) ? { isCompact: true } : {}),
    physical: remote === null ? physicalReports(look) : withRemoteLink(physicalReports(look), remote),
    lost: wantedLost(view, look),
    unprotected: new Map(unprotectedSlots(view, look).map((slot) => [slot.name, slot.confirmedFlushLsn ?? 0n])),
    ...(tableSyncs.size === 0 ? {} : { tableSyncs }),
    templateLsn: remote === null ? templateLsn(view, look, end) : remote.templateLsn,
    ceiling: remote === null ? wantedCeiling(view, look, end) : remote.ceiling,
    ...(reserve === undefined ? {} : { walReserve: { until: reserve.until, bytes: reserve.bytes } }),
    ...(skipped.length === 0 ? {} : { skipped }),
    gate: gateReport(view),
    ...serviceNamesReport(view.self.scope, view.memory.lastStatus),
    ...retirementReport(view),
    ...(logins.length === 0 || look.role === 'standby' ? {} : { consumerLogins: logins }),
    ...(remote === null ? {} : { remote: remote.remote }),
    ...(otherSite === null ? {} : { otherSite }),
    ...(look.settings.walSegmentBytes === undefined ? {} : { walSegmentBytes: look.settings.walSegmentBytes }),
  };
  const { site } = view.self;
  return {
    optime: end,
    slots,
    retainSlots: retainedSlots(view),
    ...(site === null ? {} : { currentSite: site }),
    extras,
  };
}

/** Whether this server publishes the slots of the remote primary. */
function isToldOfRemote(view: View, look: ServerLook): boolean {
  return look.role === 'standby' && followsRemoteSlots(view);
}

/** The positions of declared physical slots, and of member slots where these are kept, so that standbys can advance theirs. */
function physicalPositions(view: View, look: ServerLook, end: Lsn): ReadonlyMap<string, Lsn> {
  const config = configOf(view);
  const isOfMembers = hasMemberSlots(view) && config?.lead.memberSlotsTtl !== 0;
  const positions = new Map<string, Lsn>();
  for (const slot of physicalSlots(look)) {
    // Without a configuration the published slots stay the same, so that their copies continue to advance.
    const isDeclared =
      config === null
        ? view.memory.lastStatus?.slots.has(slot.name) === true
        : config.slots.get(slot.name)?.type === 'physical';
    const isPublished =
      isDeclared || retiringSlots(view).has(slot.name) || (isOfMembers && wantedPhysicalSlots(view).has(slot.name));
    if (isPublished && slot.restartLsn !== null) positions.set(slot.name, slot.restartLsn);
  }
  // The standbys keep a slot for this server, which has all WAL.
  if (isOfMembers) positions.set(memberSlotIn(view.consul.keys, view.self.name), end);
  return positions;
}

/** This server's physical slots as `status` and its member key describe them. */
export function physicalReports(look: ServerLook): ReadonlyMap<string, PhysicalSlotReport> {
  return new Map(
    physicalSlots(look)
      .filter((slot) => !slot.temporary)
      .map(({ name, restartLsn, xmin, catalogXmin, active, walStatus, invalidation }) => [
        name,
        // An invalidated slot still shows its xmins, but VACUUM ignores them.
        walStatus === 'lost'
          ? {
              restartLsn,
              xmin: null,
              catalogXmin: null,
              active,
              ...(invalidation === undefined ? {} : { invalidation }),
            }
          : { restartLsn, xmin, catalogXmin, active },
      ]),
  );
}

function reportOf(view: View, look: ServerLook, slot: LogicalSlot): LogicalSlotReport {
  const report: LogicalSlotReport = {
    database: slot.database,
    plugin: slot.plugin,
    twoPhase: slot.twoPhase,
    failover: isMarkedSoon(view, look, slot),
    restartLsn: slot.restartLsn,
    catalogXmin: slot.catalogXmin,
    incarnation: incarnationOf(view.memory, slot),
    made: view.ledger?.slots.get(slot.name)?.made ?? false,
    invalidation: invalidationOf(slot),
  };
  return slot.twoPhaseAt === undefined ? report : { ...report, twoPhaseAt: slot.twoPhaseAt };
}

/**
 * The followed slots that this primary no longer has (S3): all that a promotion left behind, and declared ones that somebody
 * dropped. An undeclared slot that was dropped counts as dropped on purpose. A new timeline means a new server, because only a
 * promotion starts one.
 */
export const wantedLost = onceForEachPair(lostSlots);

function lostSlots(view: View, look: ServerLook): ReadonlyMap<string, LostSlot> {
  const before = view.memory.lastStatus;
  if (before === null) return view.consul.keys?.status?.value == null ? lostSinceLedger(view, look) : new Map();
  const lost = new Map<string, LostSlot>();
  const beginning = beginningOf(view.local, look);
  const { config } = view;
  const present = usableSlots(view, look);
  const isDeclared = (name: string): boolean => config === null || config.slots.get(name)?.type === 'logical';
  const isSameServer = isOfSameServer(view, look, before);
  // Patroni's status does not give the type of a slot, and includes the physical slots of its members.
  const isPhysical = (name: string): boolean =>
    findSlot(look, name)?.type === 'physical' ||
    before.retainSlots.includes(name) ||
    [view.self.name, ...(view.consul.keys?.members.keys() ?? [])].some(
      (member) => memberSlotIn(view.consul.keys, member) === name,
    );
  const wasLogical = (name: string): boolean => (config === null ? !isPhysical(name) : isDeclared(name));
  const had = before.extras?.logical.keys() ?? [...before.slots.keys()].filter(wasLogical);
  for (const name of had) {
    const from = present.has(name) ? undefined : before.slots.get(name);
    if (from === undefined) continue;
    // A slot that the agent dropped has its own record.
    const drop = dropOfPublished(view.memory, name);
    if (drop !== undefined && drop.state !== 'vanished') continue;
    const why = isToldOfRemote(view, look) ? remoteLacks : lossOf(look, name, isSameServer);
    // A slot dropped on the remote primary counts as dropped on purpose, although its copy is still here.
    if (isToldOfRemote(view, look) && isSameServer && !isDeclared(name)) continue;
    // A slot that is being created under that name is another one.
    if (isSameServer && look.role === 'primary' && !isDeclared(name) && why === droppedOnPrimary) continue;
    lost.set(name, { from: isSameServer ? from : lostFrom(from, beginning), why, atWallMs: view.nowWallMs });
  }
  for (const [name, position] of before.extras?.unprotected ?? []) {
    if (isSameServer || present.has(name)) continue;
    lost.set(name, {
      from: lostFrom(position, beginning),
      why: 'it was not protected: no standby had it',
      atWallMs: view.nowWallMs,
      wasUnprotected: true,
    });
  }
  for (const [name, entry] of before.extras?.lost ?? []) {
    if (present.has(name)) continue;
    const isOver = view.nowWallMs - entry.atWallMs >= lostShownMs || isDropAcknowledged(view.consul.keys, name, entry);
    if (isDeclared(name) || !isOver) lost.set(name, entry);
  }
  return lost;
}

/**
 * Whether `before` describes the same server's slots. In a standby cluster, the leader may follow a failover at the other site
 * before it has read the slots there. Then it has published the old slots on the new timeline.
 */
function isOfSameServer(view: View, look: ServerLook, { extras }: Status): boolean {
  if (!isToldOfRemote(view, look)) return extras?.timeline === look.timeline;
  return (extras?.remote?.timeline ?? null) === toldRemoteSlots(view, look).remote.timeline;
}

/**
 * The names of usable slots, in a standby cluster those of the remote primary. A slot without a position is still being created.
 */
function usableSlots(view: View, look: ServerLook): ReadonlySet<string> {
  if (isToldOfRemote(view, look)) return new Set(toldRemoteSlots(view, look).logical.keys());
  return look.role === 'standby' ? new Set() : usableOnPrimary(look);
}

const usableOnPrimary = onceForEach((look: ServerLook): ReadonlySet<string> => {
  const usable = logicalSlots(look).filter((slot) => slot.confirmedFlushLsn !== null && invalidationOf(slot) === null);
  return new Set(usable.map((slot) => slot.name));
});

/**
 * Consul has no readable `status`: its keys were deleted, for example before a restore from a backup, which contains no slots. The ledger
 * next to the data shows which slots existed. The consumers' positions are unknown, so everything since each slot's creation
 * counts as lost.
 */
function lostSinceLedger(view: View, look: ServerLook): ReadonlyMap<string, LostSlot> {
  const lost = new Map<string, LostSlot>();
  if (look.role === 'standby') return lost;
  const ignoreSlots = configOf(view)?.ignoreSlots ?? [];
  const isIgnoredName = (name: string): boolean => ignoreSlots.some((matcher) => matcher.name === name);
  const had = [...(view.ledger?.slots ?? [])].map(([name, slot]) => [name, remainsOf(slot).incarnation] as const);
  for (const [name, from] of [...had, ...(view.ledger?.missingSlots ?? [])]) {
    if (from === null || findSlot(look, name) !== undefined || isTemplateName(name)) continue;
    if (tableSyncSlotPattern.test(name) || isIgnoredName(name)) continue;
    lost.set(name, { from, why: "it was not included in this server's data", atWallMs: view.nowWallMs });
  }
  return lost;
}

const remoteLacks = 'the remote primary no longer has it';

function lossOf(look: ServerLook, name: string, isSameServer: boolean): string {
  if (look.role === 'standby') return 'the cluster was converted to a standby cluster';
  const slot = findSlot(look, name);
  const invalidation = slot?.type === 'logical' ? invalidationOf(slot) : null;
  if (invalidation !== null) return `PostgreSQL invalidated it: ${invalidation}`;
  return isSameServer ? droppedOnPrimary : 'it was not on the server that was promoted';
}

/** How often `status` confirms that an idle remote primary still answers. */
const remoteNewsMs = 30_000;

/** Whether a position that nobody waits for has changed enough for a write. */
export function hasMoved(before: Lsn | null, now: Lsn | null): boolean {
  if (before === null || now === null) return before !== now;
  return now < before || now - before >= driftBytes;
}

/** The most important difference between the present and the wanted status. It decides how soon to write. */
export type StatusChange = 'none' | 'optime' | 'details' | 'positions' | 'slots';

export function statusChange(before: Status | null, wanted: Status): StatusChange {
  const from = before?.extras ?? null;
  const to = wanted.extras;
  if (before === null || from === null || to === null) return 'slots';
  if (from.term !== to.term || from.timeline !== to.timeline || from.isCompact !== to.isCompact) return 'slots';
  if (!sameKeys(from.lost, to.lost) || from.logical.size !== to.logical.size || !sameKeys(from.physical, to.physical))
    return 'slots';
  if (!equal(from.declared, to.declared) || !equal(from.retiring, to.retiring)) return 'slots';
  if (!sameKeys(from.unprotected, to.unprotected) || !equal(from.walReserve, to.walReserve)) return 'slots';
  if (!sameKeys(before.slots, wanted.slots) || !equal(from.gate, to.gate)) return 'slots';
  if (!equal(before.retainSlots, wanted.retainSlots) || before.currentSite !== wanted.currentSite) return 'slots';
  for (const [name, slot] of to.logical) if (isOther(from.logical.get(name), slot)) return 'slots';
  for (const [name, slot] of to.physical) if (isOtherLink(from.physical.get(name), slot)) return 'slots';
  // A new slot on a cascading standby becomes ready only with this value. It changes as rarely as the member keys.
  if (from.membersIndex !== to.membersIndex) return 'slots';
  if (isOtherRemote(from.remote, to.remote) || isOtherRemote(from.otherSite, to.otherSite)) return 'slots';
  // `promote-cluster` waits for this.
  if (lackedOfSite(before) > 0n !== lackedOfSite(wanted) > 0n) return 'slots';
  const left = aheadOf(from.ceiling, wanted.optime);
  const wantedAhead = aheadOf(to.ceiling, wanted.optime);
  // Raised before the WAL reaches it, because the next leader relies on it.
  if (left < wantedAhead / 2n) return 'slots';
  for (const name of to.logical.keys()) if (before.slots.get(name) !== wanted.slots.get(name)) return 'positions';
  // A subscription with many small tables changes these all the time.
  if (!equal(from.tableSyncs, to.tableSyncs)) return 'positions';
  if (!equal(from.consumerLogins, to.consumerLogins)) return 'positions';
  // A ceiling that is too high costs the next leader time.
  if (left > wantedAhead * 2n) return 'details';
  for (const [name, slot] of to.logical) {
    const old = from.logical.get(name);
    if (old?.catalogXmin !== slot.catalogXmin || old.restartLsn !== slot.restartLsn) return 'details';
  }
  for (const [name, slot] of to.physical)
    if (from.physical.get(name)?.catalogXmin !== slot.catalogXmin) return 'details';
  if (from.remote?.catalogXmin !== to.remote?.catalogXmin) return 'details';
  if (hasMoved(before.optime, wanted.optime) || isOldNews(otherSiteOf(from), otherSiteOf(to))) return 'optime';
  for (const [name, lsn] of wanted.slots) if (hasMoved(before.slots.get(name) ?? null, lsn)) return 'optime';
  return 'none';
}

function aheadOf(ceiling: Lsn | null, optime: Lsn): bigint {
  return ceiling === null ? 0n : ceiling - optime;
}

function isOther(before: LogicalSlotReport | undefined, now: LogicalSlotReport): boolean {
  return (
    before?.database !== now.database ||
    before.plugin !== now.plugin ||
    before.twoPhase !== now.twoPhase ||
    before.twoPhaseAt !== now.twoPhaseAt ||
    before.failover !== now.failover ||
    before.incarnation !== now.incarnation ||
    before.made !== now.made ||
    before.invalidation !== now.invalidation
  );
}

function isOtherLink(before: PhysicalSlotReport | undefined, now: PhysicalSlotReport): boolean {
  if (before?.invalidation !== now.invalidation) return true;
  return before?.active !== now.active || (before.catalogXmin === null) !== (now.catalogXmin === null);
}

/**
 * For the link, undefined, null and a number mean three different things. A new timeline is published at once, because slots that
 * it lacks count as lost from then on.
 */
function isOtherRemote(before: RemoteReport | undefined, now: RemoteReport | undefined): boolean {
  return (
    typeof before?.catalogXmin !== typeof now?.catalogXmin ||
    before?.timeline !== now?.timeline ||
    before?.isDemoted !== now?.isDemoted
  );
}

/** Once the remote primary is lost, `slot_history` records when it last answered. */
function isOldNews(before: RemoteReport | undefined, now: RemoteReport | undefined): boolean {
  return (now?.atWallMs ?? 0) - (before?.atWallMs ?? 0) >= remoteNewsMs;
}

export function sameKeys(a: ReadonlyMap<string, unknown>, b: ReadonlyMap<string, unknown>): boolean {
  return a.size === b.size && [...a.keys()].every((key) => b.has(key));
}
