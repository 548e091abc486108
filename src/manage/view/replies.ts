import { isBesidePatroni } from '../../cluster/patroni-election.ts';
import { leaderName, type Member } from '../../domain/cluster.ts';
import { isPast, maxKnownLsn } from '../../domain/lsn.ts';
import { isStreamOf } from '../../domain/member-stream.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import type { LeadMemory, Replies } from '../../turn/lead-state.ts';
import { configOf, findSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** A synchronous standby that has not replied for this long gives way to one that has the WAL. No durability is lost by that. */
const lateMs = 2_500;
/** After this time a standby is reported, and commits stop waiting for it even without a replacement. */
const silentMs = 7_000;
/** A longer gap between two polls means that this host has stalled, which says nothing about the standby. */
const longestStepMs = 1_000;
/** A delay that ends within this time was overload rather than an outage. */
const falseAlarmMs = 15_000;
const falseAlarmsKeptMs = 300_000;

type Sample = Pick<Replies, 'replyAtWallMs' | 'flushed' | 'unconfirmedBytes' | 'isAbsent'>;

/**
 * Tracks the replies of the leader's standbys. PostgreSQL shows a dead connection as `streaming` until `wal_sender_timeout`. Time
 * counts against a standby only while it has WAL to confirm and sends nothing, so an idle or a slow one is never silent.
 */
export function repliesAfter(view: View, look: ServerLook): LeadMemory['replies'] {
  const { keys } = view.consul;
  const after = new Map<string, Replies>();
  if (keys === null || leaderName(keys) !== view.self.name) return after;
  const allowed = isBesidePatroni(keys) ? configOf(view)?.lead.maximumLagOnFailoverBytes : undefined;
  for (const [name, { value }] of keys.members) {
    if (value === null || name === view.self.name) continue;
    const before = view.memory.lead.replies.get(name);
    const isDirect = followsDirectly(value, view.self.name);
    const isExpected = before !== undefined && isDirect;
    // A standby that was set up by hand has a slot and an application name of its own.
    const slot = isDirect ? (value.extras?.primarySlotName ?? null) : null;
    const sample = connected(look, name, slot) ?? (isExpected ? disconnected(look, value, before) : null);
    if (sample === null) continue;
    const isBehind = allowed !== undefined && sample.unconfirmedBytes > allowed;
    const behind = isBehind ? { behindSinceMs: before?.behindSinceMs ?? view.nowMs } : {};
    after.set(name, { ...withSample(before, sample, view.nowMs), ...behind });
  }
  return after;
}

export function isSilent({ replies }: LeadMemory, name: string): boolean {
  return replies.get(name)?.silentUntil != null;
}

/** Whether the standby delays WAL that another one has confirmed. That shows that the fault is not the primary's. */
export function isOvertaken({ replies }: LeadMemory, name: string): boolean {
  const own = replies.get(name);
  if (own === undefined || own.waitedMs < lateMs * patienceOf(own)) return false;
  return [...replies.values()].some(({ flushed, waitedMs }) => flushed > own.flushed && waitedMs < longestStepMs);
}

/** Whether a standby has missed a reply, and is not yet known to be silent. */
export function awaitsReply(replies: LeadMemory['replies']): boolean {
  return [...replies.values()].some(({ waitedMs, silentUntil }) => waitedMs > 0 && silentUntil === null);
}

/** Whether a standby has lost its connection, and is not yet known to be silent. */
export function awaitsAbsentStandby(replies: LeadMemory['replies']): boolean {
  return [...replies.values()].some(({ isAbsent, silentUntil }) => isAbsent === true && silentUntil === null);
}

/** The silent standbys, each with the bytes that it has not confirmed. */
export function silentStandbys(replies: LeadMemory['replies']): ReadonlyMap<string, bigint> {
  const silent = [...replies].filter(([, { silentUntil }]) => silentUntil !== null);
  return new Map(silent.map(([name, { unconfirmedBytes }]) => [name, unconfirmedBytes]));
}

/** The standbys whose lag has lasted, each with the bytes that it has not confirmed. Any standby is behind for a moment after a WAL switch. */
export function laggingStandbys(replies: LeadMemory['replies']): ReadonlyMap<string, bigint> {
  const lagging = [...replies].filter(
    ([, { behindSinceMs = Infinity, polledAtMs }]) => polledAtMs - behindSinceMs >= silentMs,
  );
  return new Map(lagging.map(([name, { unconfirmedBytes }]) => [name, unconfirmedBytes]));
}

function followsDirectly({ state, tags, extras }: Member, leader: string): boolean {
  return state === 'running' && !tags.nostream && (extras?.upstream ?? tags.replicatefrom ?? leader) === leader;
}

/** The newest connection counts, because a dead one can remain beside it. */
function connected(look: ServerLook, name: string, slot: string | null): Sample | null {
  const [row] = look.replication
    .filter((each) => isStreamOf(each, name) || (slot !== null && each.slotName === slot))
    .filter((each) => findSlot(look, each.slotName ?? '')?.type !== 'logical')
    .toSorted((a, b) => (b.sinceWallMs ?? 0) - (a.sinceWallMs ?? 0));
  if (row?.flushLsn == null || row.unconfirmedBytes === undefined) return null;
  return { replyAtWallMs: row.replyAtWallMs ?? null, flushed: row.flushLsn, unconfirmedBytes: row.unconfirmedBytes };
}

/** A standby without a connection can still get WAL from the archive, which its key shows. */
function disconnected(look: ServerLook, member: Member, { replyAtWallMs, flushed: last }: Replies): Sample {
  const flushed = maxKnownLsn(last, member.xlogLocation);
  return {
    replyAtWallMs,
    flushed,
    unconfirmedBytes: maxKnownLsn(flushed, furthestOf(look)) - flushed,
    isAbsent: true,
  };
}

function withSample(before: Replies | undefined, sample: Sample, nowMs: number): Replies {
  const fresh: Replies = { ...sample, polledAtMs: nowMs, waitedMs: 0, silentUntil: null, falseAlarmsAtMs: [] };
  if (before === undefined) return fresh;
  const recent = before.falseAlarmsAtMs.filter((atMs) => nowMs - atMs < falseAlarmsKeptMs);
  const hasReplied = sample.replyAtWallMs !== before.replyAtWallMs || sample.flushed !== before.flushed;
  if (hasReplied || before.unconfirmedBytes === 0n || sample.unconfirmedBytes === 0n) {
    const wasFalseAlarm = before.waitedMs >= lateMs && before.waitedMs < falseAlarmMs;
    // Commits must not wait while a returning standby receives its backlog.
    const hasBacklog = sample.unconfirmedBytes > 0n && isPast(before.silentUntil, sample.flushed);
    const falseAlarmsAtMs = wasFalseAlarm ? [...recent, nowMs] : recent;
    return { ...fresh, silentUntil: hasBacklog ? before.silentUntil : null, falseAlarmsAtMs };
  }
  const gapMs = nowMs - before.polledAtMs;
  const waitedMs = before.waitedMs + (before.silentUntil === null ? Math.min(gapMs, longestStepMs) : gapMs);
  const isDue = waitedMs >= silentMs;
  const silentUntil = isDue ? sample.flushed + sample.unconfirmedBytes : before.silentUntil;
  return { ...fresh, waitedMs, silentUntil, falseAlarmsAtMs: recent };
}

/** A standby that stalls repeatedly is replaced later, so that the standbys do not swap on every stall. It is never reported later. */
function patienceOf({ falseAlarmsAtMs }: Replies): number {
  return Math.min(4, Math.max(1, falseAlarmsAtMs.length));
}
