import type { Outcome } from '../../domain/action.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { RestartRequest } from '../../domain/lead.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import type { AgentRequest, RequestOutcome } from '../../domain/request.ts';
import { readTimestamp } from '../../domain/timestamp.ts';
import { versionNumberOf } from '../../domain/version.ts';
import type { RequestMemory } from '../../turn/lead-state.ts';
import { configOf, freshLook, holdsLeader, isPaused, timesOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { objectionTo } from './failsafe.ts';
import { ownRole } from './role.ts';

/** How many outcomes are kept for callers that ask late. No more callers than this wait at the same time. */
const outcomesKept = 64;
/**
 * A request that can't start within this time is given up, and its caller is told. Nothing should happen after people have
 * stopped expecting it.
 */
const timeoutMs = 60_000;

/** Patroni's answer when the conditions of a restart are not met. */
const unsatisfied = 'restart conditions are not satisfied';

export const noRequests: RequestMemory = {
  scheduled: null,
  restart: null,
  startTimeoutSeconds: null,
  reload: null,
  reinitialize: null,
  isReinitialized: false,
  outcomes: new Map(),
};

/** Accepts a request, or refuses it at once. */
export function requestsAfterRequest(view: View, request: AgentRequest): RequestMemory {
  const { requests } = view.memory;
  const answer = (outcome: RequestOutcome, over: Partial<RequestMemory> = {}): RequestMemory =>
    withOutcome({ ...requests, ...over }, request.id, outcome);
  const refuse = (why: string): RequestMemory => answer({ kind: 'refused', why });
  if (view.self.ha !== 'manage') return refuse('slotkeeper does not manage this server');
  switch (request.kind) {
    case 'cancel_restart':
      return requests.scheduled === null
        ? refuse('no restarts are scheduled')
        : answer({ kind: 'done' }, { scheduled: null });
    case 'restart': {
      const { restart } = request;
      if (configOf(view) === null) return refuse(sentenceOf({ code: 'no_config' }));
      if (restart.scheduledAt !== null) {
        if (requests.scheduled !== null) return refuse('Another restart is already scheduled');
        const serverStartedAtWallMs = view.local.look?.startedAtWallMs ?? null;
        return answer({ kind: 'accepted' }, { scheduled: { request: restart, serverStartedAtWallMs } });
      }
      const busy = busyWith(view);
      if (unfitFor(view, restart)) return refuse(unsatisfied);
      if (busy !== null) return refuse(`${busy} already in progress`);
      return { ...requests, restart: asked(request.id, restart, view.nowMs) };
    }
    case 'failsafe': {
      const why = objectionTo(view, request.call);
      return why === null ? answer({ kind: 'accepted' }) : refuse(why);
    }
    case 'reinitialize': {
      const obstacle = cannotReinitialize(view);
      const force = request.force || isRetryingData(view);
      const why = obstacle === null ? (force ? null : inProgress(busyWith(view))) : sentenceOf(obstacle);
      if (why !== null) return refuse(why);
      const { id, fromLeader } = request;
      const reinitialize = { id, fromLeader, force, sinceMs: view.nowMs, step: 'remove' } as const;
      // This replaces a requested restart, which would only delay the removal of the data.
      return answer({ kind: 'accepted' }, { reinitialize, isReinitialized: false, restart: null });
    }
  }
}

function asked(id: number | null, request: RestartRequest, nowMs: number): RequestMemory['restart'] {
  return { id, request, sinceMs: nowMs, isBegun: false, startedAtMs: null };
}

/** After a valid reload of the agent's file, PostgreSQL's configuration files are written and reloaded too. */
export function requestsAfterReload({ self, nowMs, memory: { requests } }: View): RequestMemory {
  return self.ha === 'manage' ? { ...requests, reload: { sinceMs: nowMs } } : requests;
}

/** Updates the requests that an ended action has served. */
export function requestsAfterOutcome(requests: RequestMemory, outcome: Outcome): RequestMemory {
  const { restart, reload, reinitialize } = requests;
  const isDone = outcome.kind === 'done';
  const { kind } = isDone ? outcome.done.action : outcome.action;
  const failed: RequestOutcome | null = isDone ? null : { kind: 'failed', why: outcome.failure.message };
  switch (kind) {
    case 'restart_server':
    case 'start_server':
      if (restart === null || outcome.startedAtMs < restart.sinceMs) return requests;
      // The server was started, but it may still be in recovery and not accept connections.
      if (failed === null) return { ...requests, restart: { ...restart, startedAtMs: outcome.endedAtMs } };
      return withOutcome({ ...requests, restart: null }, restart.id, failed);
    case 'configure_server':
      if (reload === null || outcome.startedAtMs < reload.sinceMs) return requests;
      return { ...requests, reload: null };
    case 'remove_data':
      if (reinitialize?.step !== 'remove' || !isDone || outcome.startedAtMs < reinitialize.sinceMs) return requests;
      return { ...requests, reinitialize: { ...reinitialize, step: 'copy' } };
    default:
      return requests;
  }
}

/** Updates the requests from the whole view, after each observation. */
export function rememberRequests(view: View): View {
  const { requests } = view.memory;
  // Usually there is no request.
  const { restart, scheduled, reinitialize, reload, startTimeoutSeconds } = requests;
  if ((restart ?? scheduled ?? reinitialize ?? reload ?? startTimeoutSeconds) === null) return view;
  const begun = withRestartBegun(view.running, withHeld(view, withCopied(view, withDueRestart(view, requests))));
  const next = withoutExpired(view, withRestarted(view, begun));
  return next === requests ? view : { ...view, memory: { ...view.memory, requests: next } };
}

function withDueRestart(view: View, requests: RequestMemory): RequestMemory {
  const { scheduled } = requests;
  if (scheduled === null) return requests;
  const { request, serverStartedAtWallMs } = scheduled;
  const startedAtWallMs = freshLook(view.local)?.startedAtWallMs ?? serverStartedAtWallMs;
  const isVoid = serverStartedAtWallMs !== null && startedAtWallMs !== serverStartedAtWallMs;
  const atWallMs = request.scheduledAt === null ? null : (readTimestamp(request.scheduledAt)?.atWallMs ?? null);
  if (isVoid || atWallMs === null) return { ...requests, scheduled: null };
  const { loopWait } = timesOf(view);
  if (view.nowWallMs < atWallMs) return requests;
  // As in Patroni, a restart that is long overdue is dropped, because it would come at an unexpected time.
  if (view.nowWallMs > atWallMs + loopWait * 1_500) return { ...requests, scheduled: null };
  if (isPaused(view) || busyWith(view) !== null) return requests;
  if (unfitFor(view, request)) return { ...requests, scheduled: null };
  return { ...requests, scheduled: null, restart: asked(null, request, view.nowMs) };
}

function withRestartBegun(runningNow: View['running'], requests: RequestMemory): RequestMemory {
  const { restart } = requests;
  const running = runningNow.get('server')?.action.kind;
  const isBegun = running === 'restart_server' || running === 'start_server';
  if (restart === null || restart.isBegun || !isBegun) return requests;
  const { timeoutSeconds } = restart.request;
  return { ...requests, restart: { ...restart, isBegun: true }, startTimeoutSeconds: timeoutSeconds };
}

/** Once the server is up, the request is done and its caller is told. */
function withRestarted(view: View, requests: RequestMemory): RequestMemory {
  const { restart, startTimeoutSeconds } = requests;
  const lookedAtMs = freshLook(view.local) === null || view.running.has('server') ? null : view.local.lookedAtMs;
  if (lookedAtMs === null) return requests;
  if (restart === null) return startTimeoutSeconds === null ? requests : { ...requests, startTimeoutSeconds: null };
  if (restart.startedAtMs === null || lookedAtMs < restart.startedAtMs) return requests;
  return withOutcome({ ...requests, restart: null, startTimeoutSeconds: null }, restart.id, { kind: 'done' });
}

/** How long a leader's server may be down before another member takes over (`primary_start_timeout`). */
export function startTimeoutSecondsOf(view: View): number {
  return view.memory.requests.startTimeoutSeconds ?? configOf(view)?.lead.primaryStartTimeout ?? Infinity;
}

/** If the data is gone, only the copy is left to do. The copy is done when a server runs on it. */
function withCopied(view: View, requests: RequestMemory): RequestMemory {
  const { reinitialize } = requests;
  if (reinitialize === null || view.running.has('server')) return requests;
  if (reinitialize.step === 'remove') {
    const isEmpty = view.local.contact.kind !== 'good' && view.local.disk?.kind === 'empty';
    return isEmpty ? { ...requests, reinitialize: { ...reinitialize, step: 'copy' } } : requests;
  }
  return freshLook(view.local) === null ? requests : { ...requests, reinitialize: null, isReinitialized: true };
}

function withoutExpired(view: View, requests: RequestMemory): RequestMemory {
  const { restart, reload, reinitialize } = requests;
  const isPast = (sinceMs: number, ms: number): boolean => view.nowMs - sinceMs >= ms;
  let left = requests;
  if (restart !== null && !restart.isBegun && isPast(restart.sinceMs, timeoutMs)) {
    const outcome: RequestOutcome = { kind: 'refused', why: 'timed out waiting for the restart to begin' };
    left = withOutcome({ ...left, restart: null }, restart.id, outcome);
  }
  if (restart?.isBegun === true && isPast(restart.sinceMs, startTimeoutMs(view, restart.request))) {
    left = withOutcome({ ...left, restart: null }, restart.id, {
      kind: 'failed',
      why: 'postgres is still starting',
      isStarting: true,
    });
  }
  if (reload !== null && isPast(reload.sinceMs, timeoutMs)) left = { ...left, reload: null };
  const heldSinceMs = reinitialize?.heldSinceMs;
  if (heldSinceMs !== undefined && isPast(heldSinceMs, timeoutMs)) left = { ...left, reinitialize: null };
  return left;
}

/** Only a removal can be held. After it the copy must succeed, however long it takes. */
function withHeld(view: View, requests: RequestMemory): RequestMemory {
  if (requests.reinitialize === null) return requests;
  const { heldSinceMs, ...request } = requests.reinitialize;
  const isHeld = request.step === 'remove' && !isRemoving(view) && cannotReinitialize(view) !== null;
  if (isHeld === (heldSinceMs !== undefined)) return requests;
  return { ...requests, reinitialize: isHeld ? { ...request, heldSinceMs: view.nowMs } : request };
}

function isRemoving({ running }: View): boolean {
  return running.get('server')?.action.kind === 'remove_data';
}

/**
 * The request for a fresh copy, unless it is held because there is nothing to copy. The data may then be the last of the cluster,
 * so the member runs, reports and stands for election as if nobody had asked.
 */
export function activeReinitialize({ memory: { requests } }: View): RequestMemory['reinitialize'] {
  return requests.reinitialize?.heldSinceMs === undefined ? requests.reinitialize : null;
}

function startTimeoutMs(view: View, { timeoutSeconds }: RestartRequest): number {
  return (timeoutSeconds ?? timesOf(view).startWait) * 1_000;
}

/** Whether an operator has asked for a restart or a fresh copy. This is done during a pause, too. */
export function isServerAskedFor({ memory: { requests } }: View): boolean {
  // Also while the copy is held, because the server may have been stopped for it.
  return requests.restart !== null || requests.reinitialize !== null;
}

/** Why the data here can't be replaced by a fresh copy, in Patroni's words; null = it can. */
export function cannotReinitialize(view: View): Reason | null {
  const { keys } = view.consul;
  if (keys === null || leaderName(keys) === null) return { code: 'reinitialize_without_leader' };
  if (configOf(view) === null) return { code: 'no_config' };
  if (leaderName(keys) === view.self.name) return { code: 'reinitialize_leader' };
  const { session = null, value = null } = keys.members.get(leaderName(keys) ?? '') ?? {};
  const isLeading = value?.role === 'primary' || value?.role === 'standby_leader';
  return session !== null && isLeading && value.state === 'running' ? null : { code: 'leader_server_awaited' };
}

/** Whether the conditions that came with a restart do not hold. */
function unfitFor(view: View, { role, postgresVersion, onlyIfPending }: RestartRequest): boolean {
  const look = view.local.look;
  const own = view.consul.keys?.members.get(view.self.name)?.value ?? null;
  const isLeader = holdsLeader(view);
  // A restart of the replicas must not hit a leader that awaits promotion.
  if (role === 'replica' && isLeader) return true;
  if (role !== 'any' && role !== ownRole(view, { server: look?.role, isLeader })) return true;
  const newest = postgresVersion === null ? null : versionNumberOf(postgresVersion);
  if (newest !== null && look !== null && newest <= look.versionNum) return true;
  return onlyIfPending && own?.pendingRestart !== true;
}

/** What the server is busy with; null = nothing. */
function busyWith(view: View): string | null {
  const { restart, reinitialize } = view.memory.requests;
  if (reinitialize !== null) return 'reinitialize';
  if (restart !== null) return 'restart';
  return view.running.get('server')?.action.kind.replaceAll('_', ' ') ?? null;
}

/**
 * Whether the agent is merely trying again to use data that it has failed to rewind or start. That is when an operator asks for a
 * fresh copy, so the answer must not depend on whether the request arrives during an attempt or between two.
 */
function isRetryingData(view: View): boolean {
  const kind = view.running.get('server')?.action.kind;
  return (kind === 'rewind' || kind === 'start_server') && view.failures.has(kind) && !isServerAskedFor(view);
}

function inProgress(what: string | null): string | null {
  return what === null ? null : `${what} already in progress`;
}

function withOutcome(requests: RequestMemory, id: number | null, outcome: RequestOutcome): RequestMemory {
  if (id === null) return requests;
  const outcomes = new Map(requests.outcomes).set(id, outcome);
  for (const oldest of outcomes.keys()) {
    if (outcomes.size <= outcomesKept) break;
    outcomes.delete(oldest);
  }
  return { ...requests, outcomes };
}
