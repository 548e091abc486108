import { leaderName } from '../../domain/cluster.ts';
import type { DiskState, TermOnDisk } from '../../domain/disk.ts';
import type { CheckpointFound, Term } from '../../domain/lead.ts';
import { type Lsn, maxKnownLsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import { endOfTimeline } from '../../domain/timeline-end.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { newerBecause } from '../../turn/newer-formats.ts';
import { freshLook } from '../../turn/select.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { ConsulView, LocalView, Self, View } from '../../turn/view.ts';
import { areKnownTimelines, type LeaderTimelines, leaderTimelines, newestTimeline } from './leader-timelines.ts';
import { awaitsRemoteLine, remoteLine, takenTwice } from './remote-line.ts';
import { isHistoryUnavailable, leaderTimelinesSince } from './trimmed-history.ts';

/** How a server's WAL relates to the leader's timeline history. `unknown` waits: the missing information will arrive. */
export type HistoryRelation =
  | { readonly kind: 'on_it' }
  | { readonly kind: 'unknown'; readonly why: Reason }
  /** `isAmbiguous`: the timeline numbers are misleading, so pg_rewind would fail too. */
  | { readonly kind: 'diverged'; readonly why: Reason; readonly isAmbiguous: boolean };

type Cluster = Extract<DiskState, { kind: 'cluster' }>;

/** Whether a server with this data may follow the leader (L7). */
export function relationOnDisk(view: View, disk: Cluster): HistoryRelation {
  if (standbyClusterOf(view) !== null) {
    const remote = remoteLine(view);
    if (remote !== null) {
      const conflict = takenTwice(view, remote, disk.term);
      return conflict === null
        ? relationTo(remote, view, disk)
        : { kind: 'diverged', why: conflict, isAmbiguous: true };
    }
    return awaitsRemoteLine(view) ? unknown({ code: 'remote_not_compared' }) : { kind: 'on_it' };
  }
  // Only the list of terms shows whether another leader has written on a former primary's timeline.
  const unlisted = disk.isStandby ? null : newerBecause(view, ['terms']);
  if (unlisted !== null) return unknown(unlisted);
  const own = listedTerm(view, disk.term, disk.control.systemIdentifier);
  const conflict = own === null ? null : supersededBecause(view.self, own, listedTerms(view.consul));
  if (conflict !== null) return { kind: 'diverged', why: conflict, isAmbiguous: true };
  const timeline = timelineOf(view.consul, disk);
  const line = leaderTimelinesSince(view, timeline);
  const doubt = doubtOfLeader(view, disk);
  if (doubt !== null) return unknown(doubt);
  // A standby's data does not stay down for lack of an answer. If it has diverged, PostgreSQL refuses to stream.
  if (disk.isStandby && isHistoryUnavailable(view, timeline)) return relationByWal(view, disk);
  const relation = areKnownTimelines(line) ? relationTo(line, view, disk) : unknown(line);
  return relation.kind === 'on_it' ? relationByWal(view, disk) : relation;
}

function unknown(why: Reason): HistoryRelation {
  return { kind: 'unknown', why };
}

/** If timelines and terms do not show who wrote the data, a comparison with the leader's WAL decides. */
function relationByWal(view: View, disk: Cluster): HistoryRelation {
  const leader = (view.consul.keys === null ? null : leaderName(view.consul.keys)) ?? '?';
  const doubt = doubtOf(view, disk);
  const found = foundAtLeader(view);
  const diverged = (why: Reason): HistoryRelation => ({ kind: 'diverged', why, isAmbiguous: true });
  if (found === 'missing') return diverged({ code: 'stray_wal', leader });
  if (doubt === null || found === 'held') return { kind: 'on_it' };
  // A leader that cannot be asked is no evidence of divergence.
  return found === 'gone'
    ? diverged({ code: 'wal_not_comparable', cause: doubt, leader })
    : unknown({ code: 'wal_being_compared', cause: doubt, leader });
}

/**
 * Why the leader key may be outdated: the data here is on a newer timeline than the leader's. A restored snapshot of Consul can
 * bring back the key of a member that is a standby now, or gone. Nothing is removed because of such a key. Null = the leader has
 * answered as a primary, or the restored session must have ended by now.
 */
export function doubtOfLeader(view: View, disk: Cluster): Reason | null {
  const line = leaderTimelines(view.consul);
  if (!areKnownTimelines(line) || timelineOf(view.consul, disk) <= line.timeline || foundAtLeader(view) !== null)
    return null;
  const failure = view.failures.get('compare_wal');
  if (failure !== undefined && view.nowMs - failure.sinceMs >= 3 * usualLeaseMs(view)) return null;
  return { code: 'newer_than_leader', leader: line.leader };
}

/** The result of the comparison with the present leader's WAL; null = none, or the server was restarted since. */
export function foundAtLeader(view: View): CheckpointFound | null {
  const { compared } = view.memory.lead.data;
  if (compared === null || compared.term !== view.consul.keys?.leader?.modifyIndex) return null;
  const isSameRun = compared.startedAtWallMs === (freshLook(view.local)?.startedAtWallMs ?? null);
  return isSameRun || compared.found === 'missing' ? compared.found : null;
}

/**
 * Why the data may hold WAL of no known term. Its own term may be missing in the list, which an old backup of the list would also
 * explain. Or a server accepted writes on a timeline on which only others have led. Null = no sign of that.
 */
export function doubtOf(view: View, disk: Cluster): Reason | null {
  const { control, isCopy, term } = disk;
  const terms = listedTerms(view.consul);
  if (terms.length === 0) return null;
  const isOwn = isOwnTerm(view.self, term, control.systemIdentifier);
  if (term !== null && isOwn && listedTerm(view, term, control.systemIdentifier) === null)
    return { code: 'written_under_unlisted_term', term: term.term };
  const wasPrimary = control.state === 'shut down' || control.state === 'in production';
  if (isCopy || !wasPrimary) return null;
  const timeline = timelineOf(view.consul, disk);
  const leaders = terms.filter((one) => one.timeline === timeline).map(({ leader }) => leader);
  // Another manager may have led in between: then the key `history` lists the timeline.
  const isKnown = leaders.length === 0 ? timeline <= newestTimeline(view.consul) : leaders.includes(view.self.name);
  return isKnown ? null : { code: 'written_without_term', timeline };
}

function relationTo(line: LeaderTimelines, view: View, disk: Cluster): HistoryRelation {
  const timeline = timelineOf(view.consul, disk);
  const end = endOn(line, timeline);
  const began = disk.switches.at(-1)?.lsn ?? null;
  // Two servers have used the same timeline number for different timelines. pg_rewind compares numbers only, and would find
  // nothing to do.
  if (end === 'open' && began !== null && line.from !== null && began !== line.from)
    return { ...elsewhere(timeline, line), isAmbiguous: true };
  if (end === 'open') return { kind: 'on_it' };
  if (end === 'elsewhere') return elsewhere(timeline, line);
  return beyond(endOfWal(view.local, disk), timeline, end, line);
}

const remoteUnknown: Reason = { code: 'remote_timeline_unknown' };

/** The same for a running standby. */
export function relationOfStandby(view: View, timeline: number, position: Lsn): HistoryRelation {
  if (view.local.look?.timelineMayBeStale === true) return unknown({ code: 'own_timeline_unknown' });
  const remote = remoteLine(view);
  const line = standbyClusterOf(view) === null ? leaderTimelinesSince(view, timeline) : (remote ?? remoteUnknown);
  if (remote?.timeline === timeline && remote.beganHere !== null && remote.beganHere !== remote.from)
    return { ...elsewhere(timeline, remote), isAmbiguous: true };
  if (!areKnownTimelines(line)) return unknown(line);
  const end = endOn(line, timeline);
  if (end === 'open') return { kind: 'on_it' };
  return end === 'elsewhere'
    ? elsewhere(timeline, line)
    : beyond({ lsn: position, isOpen: false }, timeline, end, line);
}

/**
 * Why a server with this data is not started while nobody leads, although its timelines look right. Two leaders may have used the
 * same timeline number from the same position. Null = no sign of that. If the list ends before the data's own term, part of it
 * was lost, and it proves nothing.
 */
export function conflictWithoutLeader(view: View, disk: Cluster): Reason | null {
  const own = listedTerm(view, disk.term, disk.control.systemIdentifier);
  if (own !== null) {
    // The term does not account for what was written on a later timeline.
    const isLater = own.timeline !== null && timelineOf(view.consul, disk) > own.timeline;
    return supersededBecause(view.self, own, listedTerms(view.consul)) ?? (isLater ? doubtOf(view, disk) : null);
  }
  // A higher term may also be from a Consul that was lost.
  const isEarlier = ({ term, leader, timeline }: Term): boolean =>
    term < (disk.term?.term ?? 0) && (leader === view.self.name || (timeline ?? 0) < timelineOf(view.consul, disk));
  const isNewest = disk.term !== null && listedTerms(view.consul).every(isEarlier);
  return isNewest ? null : doubtOf(view, disk);
}

function listedTerms(consul: ConsulView): readonly Term[] {
  return consul.keys?.terms?.value ?? [];
}

/** Whether the recorded term is this member's own. Data copied by hand contains the record of the other member. */
function isOwnTerm(self: Self, onDisk: TermOnDisk | null, systemIdentifier: string): boolean {
  return onDisk?.member === self.name && onDisk.systemIdentifier === systemIdentifier;
}

/** The list's entry for the term under which the data was written; null = none, or it is not listed. */
function listedTerm(view: View, onDisk: TermOnDisk | null, systemIdentifier: string): Term | null {
  if (!isOwnTerm(view.self, onDisk, systemIdentifier)) return null;
  return listedTerms(view.consul).find(({ term, leader }) => term === onDisk?.term && leader === onDisk.member) ?? null;
}

/**
 * Why a former primary that runs as a standby must neither follow nor lead. It was started while nobody led, and its WAL does not
 * show that it has diverged. A term that is missing in the list is no reason here. Otherwise a lost list would cost every standby
 * its data.
 */
export function conflictOfStandby(view: View): Reason | null {
  const { writtenUnder } = view.memory.lead.data;
  if (writtenUnder === null || freshLook(view.local)?.role !== 'standby' || standbyClusterOf(view) !== null)
    return null;
  const terms = view.consul.keys?.terms?.value ?? [];
  const own = terms.find(({ term, leader }) => term === writtenUnder.term && leader === writtenUnder.member);
  const isOwn = writtenUnder.member === view.self.name;
  return own === undefined || !isOwn ? null : supersededBecause(view.self, own, terms);
}

function supersededBecause(self: Self, own: Term, terms: readonly Term[]): Reason | null {
  const others = terms.filter(({ term, leader }) => term > own.term && leader !== self.name);
  if (own.timeline === null && others.length > 0)
    return { code: 'term_without_timeline', term: own.term, leader: others[0]?.leader ?? '?' };
  const same = others.find(({ timeline }) => timeline === own.timeline);
  return same === undefined || own.timeline === null
    ? null
    : { code: 'timeline_written_twice', timeline: own.timeline, term: own.term, leader: same.leader };
}

/** The newest timeline of the data. After a promotion the history file shows it before any checkpoint does. */
function timelineOf(consul: ConsulView, { control, switches, term }: Cluster): number {
  const listed =
    consul.keys?.terms?.value?.find((entry) => entry.term === term?.term && entry.leader === term.member)?.timeline ??
    1;
  const afterSwitch = (switches.at(-1)?.timeline ?? 0) + 1;
  return Math.max(control.timeline, control.minRecoveryEndTimeline ?? 1, afterSwitch, listed);
}

interface EndOfWal {
  readonly lsn: Lsn;
  /** The WAL may go on beyond this position. */
  readonly isOpen: boolean;
}

function endOfWal(local: LocalView, { control, isStandby, term }: Cluster): EndOfWal {
  const { state, checkpointLsn, minRecoveryEndLsn } = control;
  // A fresh copy has the control file of its source, but no term.
  const isStandbys = isStandby && (term === null || state.includes('recovery')) && state !== 'in crash recovery';
  if (!isStandbys) return { lsn: checkpointLsn + 1n, isOpen: state !== 'shut down' };
  const { look } = local;
  const isComparable = look?.role === 'standby' && look.timelineMayBeStale !== true;
  const seen = isComparable && look.timeline === control.timeline ? look.replayedLsn : null;
  return { lsn: maxKnownLsn(checkpointLsn + 1n, seen, minRecoveryEndLsn), isOpen: false };
}

function endOn(line: LeaderTimelines, timeline: number): Lsn | 'open' | 'elsewhere' {
  const switches = [...line.ends].map(([ended, lsn]) => ({ timeline: ended, lsn }));
  return timeline === line.timeline ? 'open' : (endOfTimeline(switches, timeline) ?? 'elsewhere');
}

function elsewhere(timeline: number, line: LeaderTimelines): Extract<HistoryRelation, { kind: 'diverged' }> {
  const why: Reason = { code: 'other_history', timeline, leader: line.leader, leading: line.timeline };
  return { kind: 'diverged', why, isAmbiguous: false };
}

function beyond(own: EndOfWal, timeline: number, end: Lsn, line: LeaderTimelines): HistoryRelation {
  if (!own.isOpen && own.lsn <= end) return { kind: 'on_it' };
  const why: Reason = { code: 'wal_beyond_switch', hasCrashed: own.isOpen, timeline, end, leader: line.leader };
  return { kind: 'diverged', why, isAmbiguous: false };
}
