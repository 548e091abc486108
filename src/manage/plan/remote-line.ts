import { leaderName } from '../../domain/cluster.ts';
import type { TermOnDisk } from '../../domain/disk.ts';
import type { RemoteLine, Upstream } from '../../domain/lead.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { remoteName, remoteUpstream } from '../../slots/view/standby-cluster.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { LeaderTimelines } from './leader-timelines.ts';
import { remoteSource } from './source.ts';
import { wantedUpstream } from './upstream.ts';

/** A standby without a stream for this long may have diverged WAL. */
const streamlessMs = 5_000;
/** An older answer does not count: another server may be the remote primary now. */
const holdsMs = 10_000;

/**
 * In a standby cluster every member's WAL must belong to the remote primary's timeline history. Its own leader writes no WAL, and
 * may have been an independent primary before. So the agent reads the remote history whenever there is a doubt.
 */
export function planRemoteLine(view: View): readonly Intent[] {
  const remote = remoteSource(view);
  const systemIdentifier = freshLook(view.local)?.systemIdentifier ?? identifierOnDisk(view);
  if (remote === null || systemIdentifier === null || remoteLine(view) !== null) return [];
  return isInDoubt(view) ? [act({ kind: 'read_line', source: remote.source, systemIdentifier })] : [];
}

/** The timeline history of the remote primary, and what else it reported. */
export interface RemoteLeaderLine extends LeaderTimelines, Pick<RemoteLine, 'isPrimary' | 'beganHere'> {}

/** The remote primary's timeline history, as read a moment ago; null = not read, or there is no remote primary. */
export function remoteLine(view: View): RemoteLeaderLine | null {
  const read = view.memory.lead.data.remoteLine;
  if (read === null || remoteUpstream(view) === null || view.nowMs - read.atMs >= holdsMs) return null;
  const { timeline, switches, isPrimary, beganHere } = read.line;
  const ends = new Map(switches.map((end) => [end.timeline, end.lsn] as const));
  return { leader: remoteName, timeline, ends, from: switches.at(-1)?.lsn ?? null, isPrimary, beganHere };
}

/**
 * Why data may have diverged although its timeline numbers look right. A leader of this cluster wrote on a timeline whose number
 * the remote primary has also used, perhaps from the same position. Null = no sign of that.
 */
export function takenTwice(view: View, remote: RemoteLeaderLine, onDisk: TermOnDisk | null): Reason | null {
  if (onDisk?.member !== view.self.name || !remote.isPrimary) return null;
  const own = view.consul.keys?.terms?.value?.find(({ term }) => term === onDisk.term) ?? null;
  return own?.timeline !== remote.timeline
    ? null
    : { code: 'timeline_written_twice', timeline: own.timeline, term: own.term, leader: 'the remote primary' };
}

/** Whether a stopped server must wait for the remote history. Once reading it has failed, the server does not wait. */
export function awaitsRemoteLine(view: View): boolean {
  const isAsked = remoteUpstream(view) !== null && isInDoubt(view) && !view.failures.has('read_line');
  return isAsked && remoteLine(view) === null;
}

/** Whether a standby has had no stream for so long that its WAL may be the reason. */
export function isLongStreamless(view: View): boolean {
  const { streamless } = view.memory.lead;
  return streamless !== null && view.nowMs - streamless.sinceMs >= streamlessMs;
}

/** Whether the WAL must be checked: before the server starts, before it changes its upstream, and when it gets no stream. */
export function isInDoubt(view: View): boolean {
  const look = freshLook(view.local);
  const { keys } = view.consul;
  if (look === null) return view.local.trouble === 'not_running' && view.local.disk?.kind === 'cluster';
  if (look.role !== 'standby' || keys === null || leaderName(keys) === null) return false;
  return isLongStreamless(view) || isToFollowAnother(look, wantedUpstream(view));
}

/** Whether the standby's present settings name another upstream or another slot. */
export function isToFollowAnother({ settings }: ServerLook, upstream: Upstream | null): boolean {
  const { upstreamHost, upstreamPort, primarySlotName } = settings;
  if (upstream === null) return false;
  const isThere = upstreamHost === upstream.host && (upstreamPort ?? 5432) === upstream.port;
  return !isThere || primarySlotName !== (upstream.slot ?? '');
}

function identifierOnDisk({ local: { disk } }: View): string | null {
  return disk?.kind === 'cluster' ? disk.control.systemIdentifier : null;
}
