import { isTaggedOut } from '../../cluster/candidates.ts';
import { unknownConfigReason } from '../../cluster/config.ts';
import { flushedThrough } from '../../cluster/members.ts';
import { slotsToKeep } from '../../cluster/slot-risk.ts';
import { withinStreamLag } from '../../cluster/standby-lag.ts';
import { mayLackCommits, synchronyIn } from '../../cluster/sync.ts';
import { leaderName } from '../../domain/cluster.ts';
import { lagBehind } from '../../domain/lag.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import { codeOf, type Reason, type ReasonCode } from '../../domain/reason.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { invalidationOf, isUnready, type SlotVerdict } from '../../domain/slot.ts';
import { endOfTimeline } from '../../domain/timeline-end.ts';
import { isTakenByAnother } from '../../slots/plan/leader-key.ts';
import { declaredUnderPatroni } from '../../slots/view/declared-under-patroni.ts';
import { isSound } from '../../slots/view/evidence.ts';
import { drillFailureOf } from '../../slots/view/last-drill.ts';
import { isStatusLost } from '../../slots/view/lost-status.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { confirmedFault, isLockedOut } from '../../turn/health.ts';
import { newerBecause } from '../../turn/newer-formats.ts';
import { refusalOf } from '../../turn/refusal.ts';
import {
  configOf,
  dueRequest,
  freshLook,
  holdsLeader,
  isManualFailover,
  isPaused,
  logicalSlots,
  ownUpstream,
} from '../../turn/select.ts';
import type { ConsulView, View } from '../../turn/view.ts';
import { unlistedBecause } from '../view/failsafe.ts';
import { ownDataReplaced } from '../view/own-data.ts';
import { unprovenWalBecause } from '../view/receives-no-wal.ts';
import { notTakenOverBecause } from '../view/takeover.ts';
import { mayWrite } from '../view/write-guard.ts';
import { haveAllDeclined } from './failed-handover.ts';
import { conflictOfStandby } from './history-relation.ts';
import { newestTimeline } from './leader-timelines.ts';

/** After a failed promotion, other members get their turn for this long. */
const failedForMs = 30_000;
/** How long a member that has handed over, or that the request does not name, leaves the race to the others. */
export const requestedForMs = 10_000;

/** Why this member can't lead now (L2, L4); null = it can. */
export function unfitBecause(view: View): Reason | null {
  if (isTakenByAnother(view)) return { code: 'name_taken_by_agent', member: view.self.name };
  const look = freshLook(view.local);
  if (isLockedOut(view.local)) return { code: 'locked_out' };
  if (look === null && (view.local.disk?.kind ?? 'cluster') !== 'cluster') return { code: 'no_data' };
  if (look === null || confirmedFault(view.local) !== null) return { code: 'server_down' };
  if (look.role === 'primary' || mayWrite(view)) return { code: 'not_known_standby' };
  // While nobody leads, this may be the only data left, and the operator decides. While somebody leads, promoting it would undo
  // that leader's writes.
  const acceptsStrayWal = view.memory.lead.vacant !== null && isManualFailover(view);
  // Only the first reason is published. Those that an operator's failover does not overrule come first (`cluster/rescue.ts`).
  const why =
    refusalOf(view) ??
    unconfigured(view) ??
    unfitByFormat(view) ??
    tagged(view) ??
    unguarded(view) ??
    failedPromotion(view) ??
    withoutRoom(view, look) ??
    (acceptsStrayWal ? null : (conflictOfStandby(view) ?? unprovenWalBecause(view))) ??
    unlistedBecause(view) ??
    notTakenOverBecause(view);
  return why ?? handedOver(view) ?? behind(view, look) ?? paused(view);
}

function withoutRoom(view: View, { promotionObstacles = [] }: ServerLook): Reason | null {
  const isFull = promotionObstacles.some(({ kind }) => kind === 'disk');
  return isFull && standbyClusterOf(view) === null && !isManualFailover(view) ? { code: 'no_room' } : null;
}

/** The member that an operator's request names as the next leader; null = none. */
export function requestedCandidate(view: View): string | null {
  return dueRequest(view)?.candidate ?? null;
}

/** A standby's position. What it has received counts, since the promotion replays it first. 0 = unknown, which ranks last. */
export function furthest(look: ServerLook): Lsn {
  return furthestOf(look) ?? 0n;
}

/**
 * How many logical slots are not ready on this standby. An agent that started after the leader was gone has no verdicts. It counts
 * the last published slots that are missing or invalidated here, or have failed a drill. After a Patroni has led, it counts the
 * declared ones.
 */
export function unreadySlots(view: View): number {
  const blocked = unreadyVerdicts(view)
    .filter(({ verdict }) => isSound(verdict))
    .map(({ slot }) => slot);
  return new Set([...missingSlots(view), ...slotsThatFailedDrill(view), ...blocked]).size;
}

function unreadyVerdicts({ memory, verdicts }: View): readonly SlotVerdict[] {
  return (memory.asStandby?.verdicts ?? verdicts).filter(isUnready);
}

function hasReason({ verdict }: SlotVerdict, code: ReasonCode): boolean {
  return verdict.kind !== 'ready' && codeOf(verdict.reason) === code;
}

function slotsThatFailedDrill({ local: { look }, memory: { lastStatus } }: View): readonly string[] {
  if (look?.drills === undefined) return [];
  const kept = new Set(slotsToKeep(lastStatus));
  return logicalSlots(look)
    .filter((copy) => kept.has(copy.name) && drillFailureOf(copy, look, lastStatus) !== null)
    .map(({ name }) => name);
}

/**
 * The slots for which `promotion_guard: require` excludes this standby. A failed drill and a sound copy's obstacles are not
 * among them: each stays until an operator acts, and can affect every standby, which would leave the cluster without a primary.
 */
export function missingSlots(view: View): ReadonlySet<string> {
  const { lastStatus } = view.memory;
  const unready = unreadyVerdicts(view)
    .filter((found) => !hasReason(found, 'drill_failed') && !isSound(found.verdict))
    .map(({ slot }) => slot);
  const here = view.local.look === null ? [] : logicalSlots(view.local.look);
  const usable = new Set(
    here.filter((slot) => !slot.temporary && invalidationOf(slot) === null).map(({ name }) => name),
  );
  const wanted = [...slotsToKeep(lastStatus), ...declaredUnderPatroni(view).map(({ name }) => name)];
  return new Set([...unready, ...wanted.filter((name) => !usable.has(name))]);
}

function tagged({ self: { tags } }: View): Reason | null {
  return isTaggedOut(tags) ? { code: 'tagged_nofailover' } : null;
}

/** Without the configuration it is not known whether commits must wait for a standby, or whether this site may accept writes. */
function unconfigured(view: View): Reason | null {
  return configOf(view) === null ? unknownConfigReason(view.consul.keys) : null;
}

function unguarded({ reported }: View): Reason | null {
  if (reported.has('lifeline_unavailable')) return { code: 'lifeline_required' };
  const problem = reported.get('watchdog_unusable');
  return problem === undefined ? null : { code: 'watchdog_required', message: problem.what };
}

/** During a pause only the candidate may lead, or the former leader if that handover failed. */
function paused(view: View): Reason | null {
  if (!isPaused(view)) return null;
  const { unfinishedHandover, deposed } = view.memory.lead;
  const isCandidate = requestedCandidate(view) === view.self.name;
  const hasReleasedOnRequest = dueRequest(view)?.leader === view.self.name && deposed?.why === 'released';
  const isHandingOver = unfinishedHandover !== null || hasReleasedOnRequest;
  return isCandidate || isHandingOver ? null : { code: 'paused' };
}

/** Why its last promotion keeps this member from leading; null = none failed, or the others have had their turn since. */
export function failedPromotion(view: View): Reason | null {
  const failure = view.failures.get('promote');
  if (failure === undefined || view.nowMs - failure.lastAtMs >= failedForMs) return null;
  return { code: 'promotion_failed', message: failure.message };
}

/** Set when the standby is on an older timeline than when it tried to take the leader key: it has less than it offered. */
export function behindOffer(view: View): Reason | null {
  const { offered } = view.memory.lead;
  const timeline = freshLook(view.local)?.timeline ?? null;
  if (offered === null || timeline === null || timeline >= offered.timeline) return null;
  return { code: 'behind_offer', timeline, offered: offered.timeline };
}

function handedOver(view: View): Reason | null {
  const { vacant } = view.memory.lead;
  const isFresh = vacant !== null && view.nowMs - vacant.sinceMs < requestedForMs;
  const wasAskedToHandOver = dueRequest(view)?.leader === view.self.name;
  return isFresh && wasAskedToHandOver && !haveAllDeclined(view) ? { code: 'has_handed_over' } : null;
}

/** What the cluster would lose if this member led: WAL, or slots. */
function behind(view: View, look: ServerLook): Reason | null {
  if (isManualFailover(view)) return null;
  const unready = configOf(view)?.lead.promotionGuard === 'require' ? missingSlots(view).size : 0;
  const cause = lacksBecause(view, look) ?? (unready > 0 ? { code: 'slots_required', unready } : null);
  return cause === null ? null : { code: 'lacks_data', cause };
}

/** The leader's `status` can be newer than the last look here. In an election, only that look counts. */
function flushedAtLeader(view: View, { receiver, settings }: ServerLook): Lsn {
  const { keys } = view.consul;
  const isFed = keys !== null && receiver?.status === 'streaming' && ownUpstream(view) === leaderName(keys);
  return isFed && !holdsLeader(view) ? flushedThrough(keys, settings.primarySlotName) : 0n;
}

/** The lag that `maximum_lag_on_failover` limits. An election uses only positions that this standby is known to have. */
function unreceivedBytes(view: View, look: ServerLook): bigint {
  const { keys } = view.consul;
  const lag = lagBehind(view.memory.lastStatus, maxLsn(furthest(look), flushedAtLeader(view, look)));
  const isInElection = view.memory.lead.vacant !== null || holdsLeader(view);
  if (keys === null || isInElection || look.receiver?.status !== 'streaming') return lag;
  // The leader's `status` has no position of a standby in a cascade.
  return withinStreamLag(keys, view.self.name, lag);
}

/**
 * Which written WAL this standby lacks, or has in a different version (L2). Checked again while this member holds the leader key,
 * because it may have taken the key after missing another leader's whole term.
 */
export function lacksBecause(view: View, look: ServerLook): Reason | null {
  const config = configOf(view);
  if (config === null) return unconfigured(view);
  if (isManualFailover(view)) return null;
  const { maximumLagOnFailoverBytes, checkTimeline } = config.lead;
  const position = furthest(look);
  const lag = unreceivedBytes(view, look);
  // Commits that a synchronous standby lacks were never acknowledged.
  const mayBeLost = synchronyIn(view.consul.keys, view.config).kind === 'off';
  if (mayBeLost && isStatusLost(view)) return { code: 'lags', bytes: null, allowed: maximumLagOnFailoverBytes };
  if (mayBeLost && Number(lag) > maximumLagOnFailoverBytes) {
    return { code: 'lags', bytes: lag, allowed: maximumLagOnFailoverBytes };
  }
  const left = superseded(view.consul, look.timeline, position);
  if (left !== null) return look.timelineMayBeStale === true ? { code: 'own_timeline_unknown' } : left;
  const newest = newestTimeline(view.consul);
  if (checkTimeline && look.timeline < newest) return { code: 'old_timeline', timeline: look.timeline, newest };
  return mayLackCommits(view.consul.keys, view.config, view.self.name) ?? ownDataReplaced(view);
}

/** Whether this data has WAL that a later leader did not build on. Leading with it would undo that leader's writes. */
function superseded(consul: ConsulView, timeline: number, position: Lsn): Reason | null {
  const { keys } = consul;
  const terms = keys?.terms?.value ?? [];
  const laterTerms = terms.filter((term) => term.timeline !== null && term.timeline > timeline);
  const ends = [endOfTimeline(keys?.history?.value ?? [], timeline), ...laterTerms.map(({ from }) => from)];
  const end = ends.find((lsn) => lsn !== null && position > lsn) ?? null;
  return end === null ? null : { code: 'superseded_wal', timeline, end };
}

/**
 * Why this standby is no candidate. A promotion must record its term and its WAL skip. Without the other formats it
 * could not report what consumers lose, which an operator may accept and which does not apply to the last leader.
 */
export function unfitByFormat(view: View): Reason | null {
  const wasLastLeader = view.consul.keys?.terms?.value?.at(-1)?.leader === view.self.name;
  const isAccepted = isManualFailover(view) || wasLastLeader;
  return (
    newerBecause(view, ['terms', 'term', 'walSkip']) ??
    (isAccepted ? null : newerBecause(view, ['status', 'slotHistory', 'ledger', 'scope']))
  );
}
