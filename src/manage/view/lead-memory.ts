import { wallJumpMs } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import { currentStatus } from '../../cluster/members.ts';
import { letsWrite } from '../../domain/action-table.ts';
import { type Action, type ActionOf, type Done, isDone, type Outcome } from '../../domain/action.ts';
import { leaderName } from '../../domain/cluster.ts';
import { promiseOf } from '../../domain/commit-rule.ts';
import type { DiskState, NotesOnDisk } from '../../domain/disk.ts';
import type { Probe } from '../../domain/health.ts';
import { deadlineAfterJump, lifelineGraceMs, noTerm } from '../../domain/lead.ts';
import { noLease } from '../../domain/lease.ts';
import type { PendingRestart, ServerPlan } from '../../domain/managed.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { memberSlotsAfter } from '../../slots/view/member-slots.ts';
import { remoteAfter } from '../../slots/view/remote-slots.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { servingServer } from '../../turn/health.ts';
import { type ConfiguredMemory, type DataMemory, type LeadMemory, newData } from '../../turn/lead-state.ts';
import { freshLook, isPaused, sessionId } from '../../turn/select.ts';
import { heldTerm, leadingTerm, leaseDeadlineMs, longestLeaseMs, ownLease } from '../../turn/tenure.ts';
import type { Memory, View } from '../../turn/view.ts';
import { ballotAfter } from './ballot.ts';
import { leaderAddressOf } from './failsafe-report.ts';
import {
  failsafeAfterKeys,
  failsafeAfterOutcome,
  failsafeAfterStart,
  noFailsafe,
  withoutIdleAgreement,
} from './failsafe.ts';
import { replacedSyncAfter, requestAfter, unfinishedHandoverAfter } from './handover.ts';
import { interruptionAfter } from './interruption.ts';
import { memberStreamsAfter } from './member-streams.ts';
import { hasLeaderRecord } from './no-record.ts';
import { ownAfterPublish } from './own-lease.ts';
import { quorumAfter } from './quorum-proof.ts';
import { followingRunAfter, starvingAfter, streamlessAfter } from './receives-no-wal.ts';
import { backlogAfter } from './replay.ts';
import { repliesAfter } from './replies.ts';
import { slotAdvantagesAfter } from './slot-advantages.ts';
import { stillWaitedFor, synchronousAfter } from './synchronous.ts';
import { hasStoppedFencingAfter, unfencedAfter } from './unfenced.ts';
import { withVacancy } from './vacancy.ts';
import { leadDeadlineMs, mayWrite } from './write-guard.ts';

export function noLeadMemory(nowMs: number): LeadMemory {
  return {
    deposed: null,
    clockJump: null,
    lastLeader: null,
    lastRecord: null,
    vacant: null,
    guard: null,
    hasStoppedFencing: false,
    unfenced: null,
    // At its start the agent does not know yet whether its server accepts writes.
    mayWriteSinceMs: nowMs,
    isPromoting: false,
    data: { ...newData, savedConfig: null },
    configured: { plan: null, atMs: nowMs, isSeen: false, pendingRestart: new Map() },
    gaveUp: null,
    downSinceMs: null,
    streamless: null,
    starving: null,
    streamedRun: null,
    followed: null,
    request: null,
    replacedSync: null,
    offered: null,
    handover: null,
    unfinishedHandover: null,
    checkpointedAtMs: null,
    syncAttempted: null,
    synchronous: null,
    quorum: { proof: null, isBreached: false },
    ballot: null,
    replies: new Map(),
    slotAdvantages: new Map(),
    memberStreams: new Map(),
    memberSlots: new Map(),
    failsafe: noFailsafe(nowMs),
    lease: noLease,
  };
}

/** What an action that begins changes. */
export function leadAfterStart(view: View, action: Action): LeadMemory {
  const lead = { ...view.memory.lead, failsafe: failsafeAfterStart(view, action) };
  const term = heldTerm(view);
  if (action.kind === 'release_leader' && term !== null && action.session === sessionId(view.session)) {
    // The term ends with the request already, since the answer may never arrive.
    return { ...lead, deposed: { term, why: 'released' } };
  }
  if (action.kind === 'stop_server' && action.why.code === 'gives_up' && term !== null)
    return { ...lead, gaveUp: { term, why: action.why } };
  if (action.kind === 'acquire_leader') return { ...lead, offered: offerOf(view) };
  const isHandingOver = action.kind === 'stop_server' && action.why.code === 'switchover';
  if (isHandingOver && term !== null) return { ...lead, handover: { term }, unfinishedHandover: term };
  if (action.kind === 'publish_sync')
    return { ...lead, syncAttempted: withAttempt(lead.syncAttempted, action), replacedSync: replacedSyncAfter(view) };
  if (action.kind === 'publish_lease')
    return { ...lead, lease: { ...lead.lease, own: ownAfterPublish(ownLease(view), action, view.nowMs) } };
  if (action.kind === 'follow') return { ...lead, followed: { upstream: action.plan.upstream, atMs: view.nowMs } };
  if (action.kind === 'reconnect') return { ...lead, reconnectedAtMs: view.nowMs };
  // If writing the term's record fails, only the disk shows whether it exists.
  const data = { ...lead.data, isUnled: false };
  if (action.kind === 'record_term') return { ...lead, data };
  return letsWrite(action) ? { ...lead, data, mayWriteSinceMs: view.nowMs } : lead;
}

function offerOf(view: View): LeadMemory['offered'] {
  const look = freshLook(view.local);
  return look?.role === 'standby' ? { timeline: look.timeline, atMs: view.nowMs } : null;
}

/** What an action that has ended, well or not, changes. */
export function leadAfterOutcome(view: View, outcome: Outcome): LeadMemory {
  const action = outcome.kind === 'done' ? outcome.done.action : outcome.action;
  // Even a failed action may have taken effect.
  const synchronous = stillWaitedFor(view.memory.lead.synchronous, 'plan' in action ? action.plan : null);
  const lead = { ...view.memory.lead, synchronous, failsafe: failsafeAfterOutcome(view, outcome) };
  const next = letsWrite(action) ? { ...lead, mayWriteSinceMs: view.nowMs } : lead;
  if (action.kind === 'checkpoint') return { ...next, checkpointedAtMs: view.nowMs };
  if (outcome.kind === 'failed') {
    const { configured } = next;
    // The files may hold either value now, and any reload would apply it.
    if (
      action.kind === 'configure_server' &&
      action.plan.synchronousStandbyNames !== configured.plan?.synchronousStandbyNames
    )
      return { ...next, configured: { ...configured, plan: null } };
    const isDelayed = action.kind === 'acquire_leader' && outcome.failure.refused;
    return isDelayed && next.vacant !== null ? { ...next, vacant: { ...next.vacant, isKeyDelayed: true } } : next;
  }
  const data = dataAfter(view, outcome);
  return { ...next, data, configured: configuredAfter(view, outcome.done) };
}

function dataAfter(view: View, { done, startedAtMs }: Extract<Outcome, { kind: 'done' }>): DataMemory {
  const { data, lastLeader } = view.memory.lead;
  // The time of the request counts: the remote primary may have changed since.
  if (isDone('read_line', done)) return { ...data, remoteLine: { line: done.result, atMs: startedAtMs } };
  if (isDone('read_remote_slots', done)) return { ...data, ...remoteAfter(view, done, startedAtMs) };
  if (isDone('compare_wal', done)) {
    const startedAtWallMs = freshLook(view.local)?.startedAtWallMs ?? null;
    return { ...data, compared: { found: done.result, term: lastLeader?.term ?? null, startedAtWallMs } };
  }
  const { action } = done;
  switch (action.kind) {
    case 'promote':
    case 'record_term':
      return {
        ...data,
        recordedTerm: action.term,
        recordedLed: action.kind === 'promote' ? undefined : action.led,
        writtenUnder: null,
        mayHavePendingWal: true,
      };
    case 'start_server':
      return {
        ...data,
        recordedTerm: action.term,
        recordedLed: undefined,
        writtenUnder: action.term === null ? data.writtenUnder : null,
        mayHavePendingWal: true,
      };
    case 'archive_wal':
      return { ...data, mayHavePendingWal: false, archiveCheckedAtMs: view.nowMs };
    case 'bootstrap':
      return { ...newData, isUnled: true };
    case 'clone':
    case 'restore_data':
    case 'remove_data':
      return newData;
    case 'rewind':
      return { ...newData, rewound: { count: (data.rewound?.count ?? 0) + 1, atMs: view.nowMs } };
    case 'bring_slots':
      return { ...data, hasTriedSlots: true };
    case 'record_scope':
      return { ...data, ledUnder: action.scope };
    case 'save_config':
      return { ...data, savedConfig: { text: action.text } };
    default:
      return data;
  }
}

function configuredAfter(view: View, done: Done): ConfiguredMemory {
  const { action, result } = done;
  const { configured } = view.memory.lead;
  const anew = { atMs: view.nowMs, isSeen: false };
  if (isDone('configure_server', done)) {
    const { plan, recheck } = done.action;
    const { pendingRestart, objections } =
      'objections' in done.result ? done.result : { pendingRestart: done.result, objections: [] };
    const review = { atMs: view.nowMs, readAtWallMs: recheck?.readAtWallMs ?? null, objections };
    return { ...(recheck === undefined ? { ...anew, plan } : configured), pendingRestart, review };
  }
  switch (action.kind) {
    case 'start_server':
    case 'restart_server':
      return { ...anew, plan: action.plan, pendingRestart: pendingIn(result) };
    case 'bootstrap':
      return { ...anew, plan: action.plan, pendingRestart: new Map() };
    case 'follow': {
      // This action writes only the upstream, and no other part of the plan.
      const { upstream } = action.plan;
      return { ...configured, plan: configured.plan === null ? null : { ...configured.plan, upstream } };
    }
    case 'clone':
    case 'restore_data':
    case 'rewind':
    case 'remove_data':
      return { ...anew, plan: null, pendingRestart: new Map() };
    default:
      return configured;
  }
}

/** The settings that wait for a restart, as the action returned them. */
function pendingIn(result: unknown): PendingRestart {
  return result instanceof Map ? (result as PendingRestart) : new Map();
}

/** What a look that began at `startedAtMs` changes. */
export function leadAfterLook(view: View, look: ServerLook, startedAtMs: number): LeadMemory {
  const before = view.memory.lead;
  const isStreaming = look.receiver?.status === 'streaming';
  // A configuration without a login could not ask which settings need a restart, so it is repeated.
  const wasBlind = before.configured.atMs > (view.local.health.lockedOutSinceMs ?? Infinity);
  const configured = wasBlind ? { ...before.configured, plan: null } : configuredAfterLook(before, look, startedAtMs);
  const memberStreams = memberStreamsAfter(view, look);
  const known = {
    ...before,
    configured,
    backlog: backlogAfter(view, look),
    memberStreams,
    synchronous: synchronousAfter(view, look, memberStreams),
    quorum: quorumAfter(view, look, startedAtMs, memberStreams),
    replies: repliesAfter(view, look),
    slotAdvantages: slotAdvantagesAfter(view, look),
  };
  // A server that streams has the same cluster as its upstream, so its data is not a new cluster of its own.
  const data = { ...before.data, rewound: null, isUnled: false, wasStoppedPrimary: false };
  const lead = isStreaming ? { ...known, data, streamedRun: look.startedAtWallMs } : known;
  if (look.role === 'primary')
    return { ...lead, mayWriteSinceMs: lead.mayWriteSinceMs ?? view.nowMs, isPromoting: false };
  const isNews = !lead.isPromoting && lead.mayWriteSinceMs !== null && startedAtMs >= lead.mayWriteSinceMs;
  const isOver = lead.handover !== null && heldTerm(view) !== lead.handover.term;
  if (!isNews && !isOver) return lead;
  return {
    ...lead,
    mayWriteSinceMs: isNews ? null : lead.mayWriteSinceMs,
    handover: isOver ? null : lead.handover,
  };
}

/** What a probe that began at `startedAtMs` proves about writes: a standby accepts none, nor does a server without processes. */
export function leadAfterProbe({ memory: { lead }, nowMs }: View, probe: Probe, startedAtMs: number): LeadMemory {
  if (probe.identity?.role === 'primary')
    return { ...lead, mayWriteSinceMs: lead.mayWriteSinceMs ?? nowMs, isPromoting: false };
  const isHarmless = probe.processes === 'none' || (probe.identity?.role === 'standby' && !lead.isPromoting);
  const isNews = isHarmless && startedAtMs >= (lead.mayWriteSinceMs ?? Infinity);
  return isNews ? { ...lead, mayWriteSinceMs: null, isPromoting: false } : lead;
}

/**
 * Adds the notes of an earlier run. No look at the disk has shown the term of a standby that is already running. That standby may
 * have been a primary, and must be treated as one (L7).
 */
export function leadAfterNotes(
  { memory: { lead }, nowMs }: View,
  { term, isUnled, ledUnder, configText, hasPendingWal, isPromoted }: NotesOnDisk,
): LeadMemory {
  const { data } = lead;
  const isKnown = data.recordedTerm !== null || data.writtenUnder !== null;
  const noted = isKnown ? {} : { writtenUnder: term, isUnled: data.isUnled || isUnled };
  return {
    ...lead,
    ...(isPromoted === true ? { isPromoting: true, mayWriteSinceMs: lead.mayWriteSinceMs ?? nowMs } : {}),
    data: {
      ...data,
      ...noted,
      ledUnder: data.ledUnder ?? ledUnder,
      savedConfig: { text: configText },
      mayHavePendingWal: hasPendingWal ?? data.mayHavePendingWal,
    },
  };
}

/** What a look at the disk of a stopped server changes: no server runs on this data. */
export function leadAfterDisk(memory: Memory, disk: DiskState): LeadMemory {
  const { lead } = memory;
  const term = disk.kind === 'cluster' ? disk.term : null;
  // A custom bootstrap method leaves no note, and its data may be a copy that other members have too.
  const isUnled = disk.kind === 'cluster' && term === null && (disk.isUnled || lead.data.isUnled);
  // The agent starts every server as a standby, after which the control file no longer shows this.
  const wasStoppedPrimary = disk.kind === 'cluster' && (isOfPrimary(disk) || lead.data.wasStoppedPrimary === true);
  return {
    ...lead,
    mayWriteSinceMs: null,
    isPromoting: false,
    data: { ...lead.data, recordedTerm: null, recordedLed: undefined, writtenUnder: term, isUnled, wasStoppedPrimary },
  };
}

function isOfPrimary({ control, isStandby, isCopy }: Extract<DiskState, { kind: 'cluster' }>): boolean {
  return !isStandby && !isCopy && control.state !== 'shut down in recovery' && control.state !== 'in archive recovery';
}

/**
 * Updates the leadership memory from the whole view. `before` is the previous view: its lease decides whether this member led
 * until now. A renewal that arrives after the deadline can't extend the lease backwards (L1).
 */
export function rememberLead(before: View, view: View): View {
  if (view.self.ha !== 'manage') return rememberStream(before, view);
  const lead: LeadMemory = {
    ...view.memory.lead,
    ...afterClocks(before, view),
    deposed: deposedAfter(before, view),
    lastLeader: lastLeaderAfter(view),
    lastRecord: lastRecordAfter(view),
    unfenced: unfencedAfter(view),
    downSinceMs: downSinceAfter(before, view),
    interruption: interruptionAfter(before, view),
    streamless: streamlessAfter(view),
    starving: starvingAfter(view),
    followingRun: followingRunAfter(before, view),
    request: requestAfter(view),
    replacedSync: hasLeftRecovery(view) ? null : view.memory.lead.replacedSync,
    unfinishedHandover: unfinishedHandoverAfter(view),
    syncAttempted: syncAttemptedAfter(view),
    synchronous: freshLook(view.local) === null ? null : view.memory.lead.synchronous,
    ballot: ballotAfter(view),
    memberSlots: memberSlotsAfter(view),
  };
  const led = { ...view, memory: { ...view.memory, lead } };
  const failsafe = withoutIdleAgreement(led);
  return withGuard(
    withVacancy({
      ...led,
      memory: { ...led.memory, lead: { ...lead, failsafe, leaderAddress: leaderAddressOf(led) } },
    }),
  );
}

/** PostgreSQL removes `standby.signal` before it accepts writes, and the agent writes none before it has seen that. */
function hasLeftRecovery({ local }: View): boolean {
  const { disk, health } = local;
  const isPrimary = (freshLook(local) ?? health.probe?.identity)?.role === 'primary';
  return isPrimary || (disk !== null && (disk.kind !== 'cluster' || !disk.isStandby));
}

/** No server is started during a pause, so the time for a start counts from its end. */
function downSinceAfter(before: View, view: View): number | null {
  if (servingServer(view.local) !== null) return null;
  return isPaused(before) && !isPaused(view) ? view.nowMs : (view.memory.lead.downSinceMs ?? view.nowMs);
}

/** What a jump of the wall clock changes: agreements from before it may end earlier. */
function afterClocks(before: View, view: View): Pick<LeadMemory, 'clockJump' | 'failsafe'> {
  const last = view.memory.lead.clockJump;
  const failsafe = failsafeAfterKeys(view);
  const lostMs = wallJumpMs(
    { atMs: before.nowMs, wallMs: before.nowWallMs },
    { atMs: view.nowMs, wallMs: view.nowWallMs },
  );
  if (lostMs === 0) return { clockJump: last, failsafe };
  // The lease may also be older than the previous jump, so both count.
  const isRecent = last !== null && view.nowMs - last.atMs < longestLeaseMs(view);
  const clockJump = { atMs: view.nowMs, lostMs: lostMs + (isRecent ? last.lostMs : 0) };
  const { agreement } = failsafe;
  if (agreement === null) return { clockJump, failsafe };
  const deadlineMs = deadlineAfterJump(agreement.deadlineMs, clockJump);
  return { clockJump, failsafe: { ...failsafe, agreement: { ...agreement, deadlineMs } } };
}

function deposedAfter(before: View, view: View): LeadMemory['deposed'] {
  const { deposed } = view.memory.lead;
  const { agreement } = before.memory.lead.failsafe;
  // A restore or a new Consul has removed the session, so there is no lock delay. This member may take the key again while the
  // lease would have lasted.
  const isRestored = view.memory.restored !== null && view.memory.restored.atMs !== before.memory.restored?.atMs;
  if (deposed?.why === 'session' && (isRestored || (hasLeaderRecord(before) && !hasLeaderRecord(view))))
    return { ...deposed, why: 'key' };
  const term = heldTerm(before) ?? agreement?.term ?? null;
  if (term === null || term === deposed?.term) return deposed;
  const deadlineMs = leadDeadlineMs(before, term);
  if (deadlineMs === null || view.nowMs >= deadlineMs) return { term, why: 'lease' };
  const was = before.consul.keys?.leader ?? null;
  const is = view.consul.keys?.leader ?? null;
  if (agreement?.term === term && view.nowMs < agreement.deadlineMs) {
    // When Consul comes back, session and key may be gone. The other members have agreed not to take the key until the deadline.
    const holder = is?.session ?? null;
    const isAnothers = holder !== null && holder !== was?.session && holder !== sessionId(view.session);
    return isAnothers ? { term, why: 'key' } : deposed;
  }
  if (sessionId(view.session) !== sessionId(before.session)) return { term, why: 'session' };
  // Overwriting the key's value takes neither the lock nor the lease from this member. Deleting the key does.
  const isSame = is !== null && is.session === was?.session && is.createIndex === was.createIndex;
  return isSame ? deposed : { term, why: 'key' };
}

function lastLeaderAfter(view: View): LeadMemory['lastLeader'] {
  const { keys } = view.consul;
  const name = keys === null ? null : leaderName(keys);
  const term = keys?.leader?.modifyIndex ?? null;
  if (name !== null && term !== null) return { name, term, isPatroni: keys?.members.get(name)?.value?.extras === null };
  const { lastLeader } = view.memory.lead;
  // A term beyond the index is from a Consul that was lost. It precedes every term of the present one.
  const isOfLost = keys !== null && view.memory.restored === null && (lastLeader?.term ?? 0) > keys.index;
  return isOfLost && lastLeader !== null ? { ...lastLeader, term: noTerm } : lastLeader;
}

function lastRecordAfter({ consul: { keys }, memory, nowMs }: View): LeadMemory['lastRecord'] {
  return keys?.terms?.value?.[0] === undefined ? memory.lead.lastRecord : { keys, untilMs: nowMs };
}

/**
 * While this member leads, the lifeline guards its server until the lease ends. After that the last guard stays unchanged until
 * the server is known to accept no writes. Renewing the session does not extend it.
 */
export function withGuard(view: View): View {
  const { lead } = view.memory;
  const term = leadingTerm(view);
  const deadlineMs = term === null ? null : leadDeadlineMs(view, term);
  // Without Consul the session is gone or will be. The lifeline still releases the key in that session's name.
  const session = heldTerm(view) === term ? sessionId(view.session) : (lead.guard?.session ?? null);
  // The leader of a standby cluster accepts no writes, so there is nothing to fence.
  const isWritten = standbyClusterOf(view) === null || mayWrite(view);
  // During a pause nothing stops a server, so that people can work on Consul. The other members must be able to know that first.
  const hasStoppedFencing = hasStoppedFencingAfter(view);
  const isLeading = isWritten && !hasStoppedFencing && term !== null && deadlineMs !== null && session !== null;
  const kept = mayWrite(view) && !hasStoppedFencing ? lead.guard : null;
  const making = isWritten ? guardOfMaking(view) : null;
  const guard = isLeading ? { term, deadlineMs: deadlineMs + lifelineGraceMs, session } : (making ?? kept);
  const handover = lead.handover !== null && term !== null && lead.handover.term !== term ? null : lead.handover;
  return { ...view, memory: { ...view.memory, lead: { ...lead, guard, hasStoppedFencing, handover } } };
}

/** A new cluster accepts writes during its bootstrap, before anybody leads. The lock on `initialize` protects it like a lease. */
function guardOfMaking(view: View): LeadMemory['guard'] {
  const session = sessionId(view.session);
  const deadlineMs = leaseDeadlineMs(view);
  const isMaking = session !== null && view.consul.keys?.initialize?.session === session;
  return isMaking && deadlineMs !== null ? { term: noTerm, deadlineMs: deadlineMs + lifelineGraceMs, session } : null;
}

/** Where others manage the server, the time without a stream counts only under one leader, and while a stream is due. */
function rememberStream(before: View, view: View): View {
  const { lead } = view.memory;
  const term = currentStatus(view.consul.keys)?.extras?.term;
  const isSameTerm = term !== undefined && term === currentStatus(before.consul.keys)?.extras?.term;
  const isCounted = isSameTerm && isStreamDue(view);
  const streamless = isCounted ? streamlessAfter(view) : null;
  const starving = isCounted ? starvingAfter(view) : null;
  if (streamless === lead.streamless && starving === lead.starving) return view;
  return { ...view, memory: { ...view.memory, lead: { ...lead, streamless, starving } } };
}

function isStreamDue({ self, local }: View): boolean {
  const look = freshLook(local);
  // Below PostgreSQL 12, SQL does not show whether a standby restores from an archive.
  if (look === null || majorOf(look.versionNum) < 12) return false;
  const isVisible = look.privileges.monitor;
  return isVisible && !self.tags.nostream && !look.settings.restoresFromArchive && look.replaysOwnWal !== true;
}

/** From now on Consul may contain this value, even if the answer is lost: an abandoned write can still arrive. */
function withAttempt(before: LeadMemory['syncAttempted'], { index, sync }: ActionOf<'publish_sync'>) {
  const earlier = before?.index === index ? before.standbys : [];
  const promise = promiseOf(sync);
  const others = before?.index === index ? before.promises.filter((each) => !equal(each, promise)) : [];
  return { index, standbys: [...new Set([...earlier, ...sync.standbys])].sort(), promises: [...others, promise] };
}

/** Each of those writes replaces one version of the key (check-and-set). None can succeed once there is a newer version. */
function syncAttemptedAfter({ consul: { keys }, memory: { lead } }: View): LeadMemory['syncAttempted'] {
  const isOver = keys !== null && (keys.sync?.modifyIndex ?? 0) !== lead.syncAttempted?.index;
  return isOver ? null : lead.syncAttempted;
}

/** Notes when a look shows the planned `synchronous_standby_names` in force. */
function configuredAfterLook({ configured }: LeadMemory, look: ServerLook, startedAtMs: number): ConfiguredMemory {
  const { plan, atMs, isSeen } = configured;
  const isSame = plan !== null && !isOverruled(look, plan);
  return isSeen || startedAtMs < atMs || !isSame ? configured : { ...configured, isSeen: true };
}

/** Whether PostgreSQL waits for other standbys than planned, for example after ALTER SYSTEM, which overrules the agent's file. */
export function isOverruled({ settings }: ServerLook, { synchronousStandbyNames }: ServerPlan): boolean {
  return synchronousStandbyNames !== null && synchronousStandbyNames !== settings.synchronousStandbyNames;
}
