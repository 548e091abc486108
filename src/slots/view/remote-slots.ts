import { currentStatus } from '../../cluster/members.ts';
import type { DoneOf } from '../../domain/action.ts';
import type { LogicalSlotReport, PhysicalSlotReport, StatusExtras } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { type Lsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import type {
  Links,
  RemoteReport,
  RemoteSlot,
  RemoteSlots,
  RemoteSlotsMemory,
  RemoteStandby,
  RemoteStandbyEnd,
} from '../../domain/remote-slots.ts';
import type { ServerLook } from '../../domain/server.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import { tableSyncSlotPattern } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import { remotePrimaryAnswer, remoteStandbyAnswer } from '../../turn/lead-facts.ts';
import { configOf, isIgnored, physicalSlots } from '../../turn/select.ts';
import { heldTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { cannotBecome } from './first-positions.ts';
import { deservesGrace, type Retirement, retirementOf } from './retirement.ts';

/**
 * In a standby cluster with `follow_slots`, the leader publishes the remote primary's slots in `status`, as a primary publishes
 * its own. All members, also the leader, then keep copies of them. So a promotion finds every slot.
 */

const mebibyte = 1024n * 1024n;
/** Bounds for how far the remote primary and its consumers may have gone on since its last answer. */
const leastAheadBytes = 32n * mebibyte;
/**
 * Higher than the bound for a local leader, because a lost site may have been silent for minutes. Passing so much WAL takes a
 * promotion seconds.
 */
const mostAheadBytes = 1_024n * mebibyte;
/** After this time a remote primary that restarts or switches over is back, and a demoted one has sent all its WAL. */
export const remoteSettledMs = 15_000;
/** Not every answer is published, so its last pace is assumed for this much longer. */
const unpublishedMs = 10_000;

export interface RemoteReports extends Pick<StatusExtras, 'logical' | 'templateLsn' | 'ceiling'> {
  readonly positions: ReadonlyMap<string, Lsn>;
  readonly remote: RemoteReport;
  /** The catalog_xmin of the physical slots here when the remote primary was asked; null = not known for this answer. */
  readonly links: Links | null;
}

const unheard: RemoteReport = { end: 0n, atWallMs: 0, timeline: null, catalogXmin: null, isDemoted: false };

/** What the leader publishes about the remote primary's slots. Without a valid new answer it repeats the last one. */
export function toldRemoteSlots(view: View, look: ServerLook): RemoteReports {
  const read = validAnswer(view, look);
  const before = view.memory.lastStatus;
  const config = configOf(view);
  if (read === null || config === null) {
    const { logical = new Map(), templateLsn = null, ceiling = null, remote = unheard } = before?.extras ?? {};
    const positions = new Map([...(before?.slots ?? [])].filter(([name]) => logical.has(name)));
    return { logical, templateLsn, ceiling, positions, remote: nowOf(view, remote), links: null };
  }
  const { slots, links } = read;
  const retiring = retiringRemoteSlots(view);
  const consumed = slots.logical.filter((slot) => isFollowed(config, slot) || retiring.get(slot.name)?.ended === null);
  const made = consumed.filter(isCreated);
  const starts = consumed.flatMap((slot) => (slot.confirmedFlushLsn === null ? (slot.restartLsn ?? []) : []));
  return {
    logical: new Map(
      made.map((slot) => {
        const was = before?.extras?.logical.get(slot.name);
        const incarnation = was === undefined || cannotBecome(was, slot) ? slot.confirmedFlushLsn : was.incarnation;
        return [slot.name, reportOfSlot(slot, incarnation)];
      }),
    ),
    positions: new Map(made.map(({ name, confirmedFlushLsn }) => [name, confirmedFlushLsn])),
    templateLsn: starts.reduce(minLsn, slots.end),
    ceiling: made.length === 0 ? null : slots.end + bytesAhead(view, read),
    remote: nowOf(view, reportOf(read)),
    links,
  };
}

/** A slot has no confirmed position until its creation is complete. */
function isCreated(slot: RemoteSlot): slot is RemoteSlot & { readonly confirmedFlushLsn: Lsn } {
  return slot.confirmedFlushLsn !== null;
}

/** The followed slots of the remote primary that this cluster's configuration no longer selects. */
export function retiringRemoteSlots(view: View): ReadonlyMap<string, Retirement> {
  const { config, memory } = view;
  const published = memory.lastStatus?.extras;
  if (config === null || published?.remote === undefined) return new Map();
  return new Map(
    [...published.logical]
      .filter(
        ([name, report]) =>
          !isFollowed(config, { type: 'logical', name, ...report }) && deservesGrace(view, config, name),
      )
      .map(([name, { incarnation }]) => [name, retirementOf(view, config, name, incarnation)]),
  );
}

/** What the leader publishes of the remote primary where nobody follows its slots; null = it has not answered. */
export function toldOtherSite(view: View, look: ServerLook): RemoteReport | null {
  const read = validAnswer(view, look);
  const last = read === null ? (view.memory.lastStatus?.extras?.otherSite ?? null) : reportOf(read);
  return last === null && remoteStandbyAnswer(view.memory) === null ? null : nowOf(view, last ?? unheard);
}

function reportOfSlot(slot: RemoteSlot, incarnation: Lsn): LogicalSlotReport {
  const { database, plugin, twoPhase, twoPhaseAt, restartLsn, catalogXmin, invalidation } = slot;
  // `made` concerns the remote cluster only, and PostgreSQL synchronises slots from its own primary only.
  const ours = { failover: false, made: false };
  return {
    database,
    plugin,
    twoPhase,
    restartLsn,
    catalogXmin,
    invalidation,
    incarnation,
    ...ours,
    ...(twoPhaseAt === undefined ? {} : { twoPhaseAt }),
  };
}

/**
 * The remote primary's last answer, if it is valid. It must be from this term, since another leader may have a newer one. It must
 * also be from this server's timeline: slots that a new remote primary lacks were lost there, and the copies here must not
 * follow.
 */
export function validAnswer(view: View, look: ServerLook): RemoteSlotsMemory | null {
  const read = remotePrimaryAnswer(view.memory);
  const term = heldTerm(view);
  return term !== null && read?.term === term && read.slots.timeline === look.timeline ? read : null;
}

/** The longer the remote primary is silent, the further its consumers may be. */
function bytesAhead({ nowMs }: View, { bytesPerSecond, atMs }: RemoteSlotsMemory): bigint {
  const bytes = BigInt(Math.ceil((bytesPerSecond * (nowMs - atMs + unpublishedMs)) / 1_000));
  return minLsn(mostAheadBytes, maxLsn(leastAheadBytes, bytes));
}

/** All slots are followed unless this cluster's configuration names some. */
function isFollowed(config: DynamicConfig, slot: Pick<RemoteSlot, 'type' | 'name' | 'database' | 'plugin'>): boolean {
  if (isTemplateName(slot.name) || tableSyncSlotPattern.test(slot.name) || isIgnored(config, slot)) return false;
  const { synchronizeSlotNames: terms } = config.failoverSlots;
  return terms === null || config.slots.get(slot.name)?.type === 'logical' || matchesFilter(terms, slot);
}

/** What this member knows of the remote primary; null = this cluster does not follow remote slots. */
export function remoteReportOf(view: View, look: ServerLook): RemoteReport | null {
  const told = currentStatus(view.consul.keys)?.extras?.remote ?? null;
  const read = told === null ? null : validAnswer(view, look);
  return read === null ? told : nowOf(view, reportOf(read));
}

/** A demoted server still has WAL that did not arrive here before it was demoted. */
function nowOf(view: View, remote: RemoteReport): RemoteReport {
  const standby = remoteStandbyAnswer(view.memory);
  if (standby === null) return { ...remote, isDemoted: false };
  const atWallMs = remote.atWallMs === 0 ? 0 : standby.atWallMs;
  const end = standby.latestEnd === null ? remote.end : maxLsn(remote.end, standby.latestEnd);
  return { ...remote, end, atWallMs, isDemoted: isDemoted(view) };
}

function reportOf({ slots, atWallMs, held }: RemoteSlotsMemory): RemoteReport {
  return { end: slots.end, atWallMs, timeline: slots.timeline, catalogXmin: held, isDemoted: false };
}

/**
 * The physical slots here as links up to the remote primary. No link protects more catalog rows than the remote slot of this
 * cluster does. A link also counts only with what it already protected when the remote primary was asked.
 */
export function withRemoteLink(
  physical: ReadonlyMap<string, PhysicalSlotReport>,
  { remote, links }: RemoteReports,
): ReadonlyMap<string, PhysicalSlotReport> {
  return new Map(
    [...physical].map(([name, link]) => {
      const then = links === null ? link.catalogXmin : (links.get(name) ?? null);
      return [name, { ...link, catalogXmin: heldByAll([link.catalogXmin, then, remote.catalogXmin]) }];
    }),
  );
}

/** The transaction from which on all links protect catalog rows; null = one protects none. */
function heldByAll(links: readonly (Xid | null)[]): Xid | null {
  return links.reduce((a, b) => (a === null || b === null ? null : xidPrecedes(a, b) ? b : a));
}

export function linksOf(look: ServerLook): Links {
  return new Map(physicalSlots(look).map(({ name, catalogXmin }) => [name, catalogXmin]));
}

/** What a new answer changes. While the remote server answers as a standby, its slots stay as they were. */
export function remoteAfter(
  view: View,
  { action, result }: DoneOf<'read_remote_slots'>,
  askedAtMs: number,
): { readonly remoteSlots?: RemoteSlotsMemory; readonly remoteStandby: RemoteStandby | null } {
  return 'standbyEnd' in result
    ? { remoteStandby: remoteStandbyAfter(view, result, askedAtMs) }
    : { remoteSlots: remoteSlotsAfter(view, action, result, askedAtMs), remoteStandby: null };
}

function remoteStandbyAfter(view: View, { standbyEnd }: RemoteStandbyEnd, atMs: number): RemoteStandby {
  const before = remoteStandbyAnswer(view.memory);
  // Not the end here: after its demotion, a site may still send WAL that it had written before.
  const end = standbyEnd ?? before?.latestEnd ?? null;
  const now = { atMs, atWallMs: wallMsAt(view, atMs), latestEnd: end };
  if (before === null || atMs - before.atMs >= remoteSettledMs) return { ...now, sinceMs: atMs, end, ledSinceMs: null };
  if (atMs - before.sinceMs < remoteSettledMs) return { ...before, ...now, end };
  // A position that it had not reported at first is no proof that its WAL has ended.
  const mayHaveGrown = end !== null && (before.end === null || end > before.end);
  return { ...before, ...now, ledSinceMs: before.ledSinceMs ?? (mayHaveGrown ? atMs : null) };
}

/** True only while it still answers as a standby: the state of a silent site is not known. */
function isDemoted({ memory, nowMs }: View): boolean {
  const standby = remoteStandbyAnswer(memory);
  return standby !== null && standby.ledSinceMs === null && nowMs - standby.atMs < remoteSettledMs;
}

function remoteSlotsAfter(
  view: View,
  { question, links }: DoneOf<'read_remote_slots'>['action'],
  slots: RemoteSlots,
  askedAtMs: number,
): RemoteSlotsMemory {
  const before = remotePrimaryAnswer(view.memory);
  const { slot } = question.source;
  const seconds = before === null ? 0 : (askedAtMs - before.atMs) / 1_000;
  const bytes = before === null ? 0n : slots.end - before.slots.end;
  return {
    ...{ slots, links, term: heldTerm(view), atMs: askedAtMs },
    atWallMs: wallMsAt(view, askedAtMs),
    bytesPerSecond: seconds > 0 && bytes > 0n ? Number(bytes) / seconds : 0,
    held: slot === null ? null : (slots.physical.get(slot) ?? null),
  };
}

function wallMsAt({ nowMs, nowWallMs }: View, atMs: number): number {
  return Math.round(nowWallMs - (nowMs - atMs));
}
