import { isTaggedOut, type Occasion, whyNot } from '../../cluster/candidates.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { hasReached, type Lsn, maxKnownLsn, maxLsn } from '../../domain/lsn.ts';
import { isStreamOf } from '../../domain/member-stream.ts';
import type { Reason } from '../../domain/reason.ts';
import { positionOf, type ReplicationClient, type ServerLook } from '../../domain/server.ts';
import type { RollCall } from '../../turn/lead-state.ts';
import { configOf, findSlot, freshLook, isPaused, isUnconfirmed } from '../../turn/select.ts';
import { leasedTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';

/** A candidate that lags more than this would delay the handover while it receives the rest. */
const mostLagBytes = 16n * 1024n * 1024n;

/** Why the member cannot take over at once, by its key and by the leader's server; null = it can. */
export function unreadyBecause(keys: ClusterKeys, look: ServerLook, name: string, occasion: Occasion): Reason | null {
  const why = whyNot(keys, name, occasion);
  if (why !== null) return why;
  const stream = streamOf(look, name);
  if (stream === undefined) return { code: 'candidate_not_streaming', member: name };
  const end = positionOf(look);
  const isNear = end !== null && hasReached(stream.replayLsn, end - mostLagBytes);
  return isNear ? null : { code: 'candidate_lags', member: name };
}

/**
 * Whether the member has shown life since the roll call. Its session and its walsender prove nothing, because both outlive a
 * dead host. A Patroni or an older agent does not answer, so its server's confirmation has to be enough.
 */
export function hasAnswered(keys: ClusterKeys, look: ServerLook, name: string, { id, position }: RollCall): boolean {
  const answer = keys.members.get(name)?.value?.extras?.rollCall;
  return (answer === undefined || answer === id) && confirmedBy(look, name) >= position;
}

/** Why the member's promotion would have to wait for replay, by its own report; null = it reports nothing. */
export function replayDelayOf(keys: ClusterKeys, name: string): Reason | null {
  const replay = keys.members.get(name)?.value?.extras?.candidacy?.replay;
  return replay === undefined ? null : { code: 'candidate_lags', member: name, replay };
}

/** The replay of such a standby never becomes current, so waiting for that would rule out every switchover to it. */
export function isDelayedOnPurpose(keys: ClusterKeys, name: string): boolean {
  return keys.members.get(name)?.value?.extras?.candidacy?.delaysReplay === true;
}

/** Whether the member has replayed the checkpoint before the roll call. That needs no report, and no backlog is too small. */
export function hasReplayed(look: ServerLook, name: string, { position }: RollCall): boolean {
  // The leader of a standby cluster makes no checkpoint, so its roll call has no position.
  if (position === 0n) return true;
  return hasReached(streamOf(look, name)?.replayLsn, position);
}

/** A standby this far behind the best one may be dead. With a full socket, its walsender would block the shutdown checkpoint. */
const nearBytes = 1024n * 1024n;

/** The members that could take over at once if this leader's agent stopped now. */
export function successorsAtExit(view: View): readonly string[] {
  const { keys } = view.consul;
  const look = freshLook(view.local);
  if (keys === null || look?.role !== 'primary') return [];
  const occasion: Occasion = { kind: 'switchover', config: configOf(view), acceptsUnreadySlots: true, isDue: true };
  const ready = [...keys.members.keys()].filter((name) => unreadyBecause(keys, look, name, occasion) === null);
  const furthest = ready.map((name) => confirmedBy(look, name)).reduce(maxLsn, 0n);
  return ready.filter((name) => furthest - confirmedBy(look, name) <= nearBytes);
}

const upOrComing: ReadonlySet<string> = new Set(['running', 'starting', 'restarting']);

/**
 * Whether a leader's agent should delay its exit: a standby may be elected afterwards, but would not get the last WAL now. A
 * server that shuts down accepts no connections, so the standby has to connect first.
 */
export function awaitsSuccessor(view: View): boolean {
  if (view.self.ha !== 'manage' || leasedTerm(view) === null || isPaused(view)) return false;
  const others = [...(view.consul.keys?.members ?? [])].filter(
    ([name, { session, value }]) =>
      name !== view.self.name &&
      session !== null &&
      value !== null &&
      upOrComing.has(value.state) &&
      !isTaggedOut(value.tags),
  );
  if (others.length === 0) return false;
  // The last look may list streams from before a restart.
  if (view.running.has('server') || isUnconfirmed(view, 'server')) return true;
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || successorsAtExit(view).length > 0) return false;
  const lacksOnlyListing =
    configOf(view)?.lead.synchronousMode === true && others.some(([, key]) => key.value?.tags.nosync === false);
  return lacksOnlyListing || others.some(([name]) => streamOf(look, name) === undefined);
}

function streamOf(look: ServerLook, name: string): ReplicationClient | undefined {
  return look.replication.find((stream) => stream.state === 'streaming' && isStreamOf(stream, name));
}

/** What the standby has flushed, also while its replay is delayed; 0 = it has confirmed nothing. */
function confirmedBy(look: ServerLook, name: string): Lsn {
  const stream = streamOf(look, name);
  const reported = stream?.flushLsn ?? stream?.replayLsn;
  const slot = findSlot(look, stream?.slotName ?? '');
  return maxKnownLsn(0n, reported, slot?.restartLsn);
}
