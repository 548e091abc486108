import { distinctUntilChanged, filter, map, merge, NEVER, type Observable, startWith, switchMap, timer } from 'rxjs';
import { momentOf } from '../base/clock.ts';
import { equal } from '../base/equal.ts';
import type { SessionSpec } from '../consul/port.ts';
import { lifelineGraceMs } from '../domain/lead.ts';
import { isJustInterrupted } from '../manage/view/interruption.ts';
import { guardOf } from '../manage/view/write-guard.ts';
import { keepLease } from '../manage/watch/keep-lease.ts';
import { watchProgress } from '../manage/watch/measure-work.ts';
import { watchWatchdog } from '../manage/watch/watchdog.ts';
import { silenceToConfirm } from '../manage/watch/witness.ts';
import type { Observation } from '../turn/observation.ts';
import { loginsToCheck } from '../manage/plan/consumer-logins.ts';
import { holdsLeader } from '../turn/select.ts';
import {
  fenceMarginMs,
  leadingTerm,
  leaseDeadlineMs,
  leasedTerm,
  longestLeaseMs,
  usualLeaseMs,
} from '../turn/tenure.ts';
import type { View } from '../turn/view.ts';
import type { AgentPorts, AgentSettings } from './agent-ports.ts';
import type { Turn } from './plan/plan.ts';
import { needsPollAfter } from './view/impact.ts';
import { watchClockJumps } from './watch/clock-jumps.ts';
import { watchFailedHosts } from './watch/failed-hosts.ts';
import { watchLocal } from './watch/local.ts';
import { watchOtherServers } from './watch/other-servers.ts';
import { watchPrefix } from './watch/prefix.ts';
import { sessionSpec } from './watch/session-spec.ts';
import { keepSession } from './watch/session.ts';

/** What the loop tells the watchers. They adjust their pace to it. */
export interface Feedback {
  readonly latest: () => View;
  /** After every observation. */
  readonly turns$: Observable<Turn>;
  /** Only the turns with a new plan, session or lease. */
  readonly news$: Observable<Turn>;
  readonly outcomes$: Observable<Extract<Observation, { kind: 'outcome' }>>;
  /** Emits when Consul answers again after trouble. */
  readonly recovered$: Observable<unknown>;
}

/** All observations from outside. Never completes, and errors only on a bug. */
export function observe(
  settings: AgentSettings,
  ports: AgentPorts,
  { latest, turns$, news$, outcomes$, recovered$ }: Feedback,
): Observable<Observation> {
  const { consul, server, managed, evidence, clock, random } = ports;
  const { self, keys } = settings;
  const views$ = turns$.pipe(map(({ view }) => view));
  return merge(
    watchPrefix({
      consul,
      keys,
      decodeConfig: settings.decodeConfig,
      clock,
      random,
      recovered$,
      // A Consul server can also die without any other request noticing it.
      waitMs: 10_000,
      overdueMs: 1_000,
      isUrgent: () => isJustInterrupted(latest()) && (latest().memory.lead.vacant !== null || holdsLeader(latest())),
      doubt$: merge(
        silenceToConfirm(views$),
        // The refusal shows a change that the running blocking query should have returned.
        outcomes$.pipe(filter(({ outcome }) => outcome.kind === 'failed' && outcome.failure.refused)),
        // What ended the session may also have broken the blocking query.
        news$.pipe(
          map(({ view }) => (view.session.kind === 'held' ? view.session.id : null)),
          distinctUntilChanged(),
        ),
      ),
    }),
    keepSession({
      consul,
      clock,
      random,
      renewalsInTtl: () => (guardOf(latest().memory).kind === 'leader' ? leaderRenewals : usualRenewals),
      heldForMs: () => (leasedTerm(latest()) === null ? 0 : longestLeaseMs(latest())),
      spec$: news$.pipe(
        // The cluster's configuration must be read first, because a session with another `ttl` would be replaced at once. A
        // leader keeps its session, since the key is bound to it.
        filter(({ view }) => view.consul.keys !== null && (self.ha === 'observe' || leadingTerm(view) === null)),
        map(({ view }) => sessionSpec(settings, view)),
        distinctUntilChanged<SessionSpec>((a, b) => equal(a, b)),
      ),
      suspect$: merge(
        outcomes$.pipe(filter(({ outcome }) => outcome.kind === 'failed' && outcome.failure.sessionDead)),
        // The machine may have been suspended for longer than the session lasts.
        news$.pipe(
          map(({ view }) => view.memory.lead.clockJump),
          distinctUntilChanged(),
          filter((jump) => jump !== null),
        ),
      ),
    }),
    watchLocal({
      server,
      managed,
      evidence,
      clock,
      decodeConfig: settings.decodeConfig,
      declaredSlots: () => latest().config?.slots,
      consumerLogins: () => loginsToCheck(latest()),
      pace$: news$.pipe(map((turn) => turn.plan.lookAgain)),
      nudge$: outcomes$.pipe(filter(({ outcome }) => needsPollAfter(outcome, latest()))),
    }),
    keepLease(views$, { consul, managed, lifeline: ports.lifeline, keys, clock, latest }),
    // With `ha: manage` nobody has to be called, because a standby takes over.
    self.ha === 'observe' && self.registerService
      ? watchFailedHosts(consul, (settings.service.monitoring ?? settings.service).name, clock)
      : NEVER,
    evidence === undefined ? NEVER : watchOtherServers(views$, evidence, clock),
    watchClockJumps(ports.lifeline, clock),
    watchProgress(views$, managed, clock),
    watchWatchdog(ports.lifeline, () => usualLeaseMs(latest()) - fenceMarginMs + lifelineGraceMs, clock),
    ports.requests$.pipe(map((request): Observation => ({ kind: 'request', request, ...momentOf(clock) }))),
    ports.reloads$.pipe(map((reloaded): Observation => ({ kind: 'reloaded', ...reloaded, ...momentOf(clock) }))),
    (ports.problems$ ?? NEVER).pipe(map((change): Observation => ({ kind: 'problem', ...change, ...momentOf(clock) }))),
    // The passing of time can matter, too. A tick is sent only if no other observation has come meanwhile.
    turns$.pipe(
      map(silenceMsAfter),
      startWith(longestSilenceMs),
      switchMap((ms) => timer(ms, clock.scheduler)),
      map((): Observation => ({ kind: 'tick', ...momentOf(clock) })),
    ),
  );
}

/** The longest time without an observation. Usually looks come more often; this covers a look that hangs. */
const longestSilenceMs = 5_000;
/** The same while something is under way with `ha: manage`. */
const quickSilenceMs = 250;
/** Renewals within a session's TTL. */
const usualRenewals = 3;
/** A leader renews more often. Then more of its lease is left when Consul stops answering. */
const leaderRenewals = 5;

/** How long after this turn a tick is sent. The end of a lease must be noticed at once. */
function silenceMsAfter({ view, plan: { standsForMs } }: Turn): number {
  if (view.self.ha === 'observe') return longestSilenceMs;
  const usualMs = standsForMs > 0 ? longestSilenceMs : quickSilenceMs;
  const leaseEndsMs = (leaseDeadlineMs(view) ?? Infinity) - view.nowMs;
  // A timer may fire a fraction of a millisecond early.
  return leaseEndsMs > 0 ? Math.min(usualMs, Math.ceil(leaseEndsMs) + 1) : usualMs;
}
