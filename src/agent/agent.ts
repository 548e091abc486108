import {
  concat,
  defer,
  EMPTY,
  filter,
  map,
  merge,
  mergeMap,
  type Observable,
  observeOn,
  queueScheduler,
  share,
  shareReplay,
  Subject,
  takeUntil,
  tap,
} from 'rxjs';
import { type Clock, momentOf } from '../base/clock.ts';
import { laneOf, mayLast } from '../domain/action-table.ts';
import type { Leaving, Left } from '../domain/lead.ts';
import { awaitsSuccessor, successorsAtExit } from '../manage/plan/successors.ts';
import { owesWriteBack } from '../manage/plan/write-back.ts';
import { guardOf } from '../manage/view/write-guard.ts';
import { obstacleAtStop } from '../slots/plan/copy.ts';
import { neededSpares } from '../slots/view/commit-pause.ts';
import { owesPromotion } from '../slots/plan/slot-history.ts';
import { isAdvance } from '../slots/view/advances.ts';
import { type Observation, partsOf } from '../turn/observation.ts';
import type { View } from '../turn/view.ts';
import { execute } from './act/act.ts';
import { createExecutors } from './act/executors.ts';
import { type GuardKeeper, guardKeeper } from './act/guard.ts';
import { withdrawLeftServices } from './act/left-services.ts';
import { shutDown } from './act/shutdown.ts';
import type { AgentPorts, AgentSettings } from './agent-ports.ts';
import { observe } from './observe.ts';
import { firstTurn, nextTurn } from './plan/next-turn.ts';
import type { Turn } from './plan/plan.ts';
import { delayWhile } from './rx/delay-while.ts';
import { lanes } from './rx/lanes.ts';
import { initialView } from './view/fold.ts';
import { watchRecovery } from './watch/recovery.ts';

/** A turn with the observation that led to it. The last one says how the agent has left. */
export interface LearntTurn extends Turn {
  readonly learnt: Observation | Left;
}

/**
 * The agent: each observation is folded into one View, which gives a Plan. Its actions begin, and their results are observations
 * again. Emits each Turn for everything that reports. Completes when `asked$` has emitted, running actions have ended and Consul
 * was told. Errors only on a bug.
 */
export function agent(settings: AgentSettings, given: AgentPorts, asked$: Observable<Leaving>): Observable<LearntTurn> {
  return defer(() => {
    const { clock } = given;
    const { consul, recovered$ } = watchRecovery(given.consul, clock);
    const ports = { ...given, consul };
    const guard = guardKeeper(ports.lifeline);
    let last = firstTurn(initialView(settings.self, clock.monotonicMs(), clock.wallMs()));
    let leaving: Leaving = 'in_order';
    const latest = (): View => last.view;
    const stop$ = whenReadyToStop(asked$, latest, clock).pipe(
      tap((how) => (leaving = how)),
      shareReplay({ bufferSize: 1, refCount: true }),
    );
    const turns$ = new Subject<Turn>();
    const news$ = new Subject<Turn>();
    const running$ = news$.pipe(takeUntil(stop$));
    const done$ = perform(running$, settings, ports, guard, latest).pipe(share());
    const outcomes$ = done$.pipe(
      mergeMap(partsOf),
      filter((event) => event.kind === 'outcome'),
    );
    const watched$ = observe(settings, ports, { latest, turns$, news$: running$, outcomes$, recovered$ });
    const withdrawn$ = settings.self.registerService ? EMPTY : withdrawLeftServices(consul, settings.service, clock);
    return concat(
      merge(merge(watched$, withdrawn$).pipe(takeUntil(stop$)), done$).pipe(
        // The queue scheduler makes sure that an observation is folded completely before one that it caused.
        observeOn(queueScheduler),
        map((learnt) => {
          const { plan: before } = last;
          last = nextTurn(last, learnt, settings.decodeConfig);
          turns$.next(last);
          const isNews = last.plan !== before || learnt.kind === 'session' || learnt.kind === 'lease';
          return { learnt, ...last, isNews };
        }),
        filter(({ isNews }) => isNews),
        tap((turn) => {
          // This comes first: no action that lets the server accept writes may begin before the lifeline knows the guard.
          guard.keep(guardOf(turn.view.memory));
          news$.next(turn);
        }),
      ),
      defer(() => shutDown(last.view, { ...settings, leaving, successors: successorsAtExit(last.view) }, given)).pipe(
        map((server): LearntTurn => ({ ...last, learnt: { kind: 'left', how: leaving, server } })),
      ),
    );
  });
}

/** A turn visits every slot. From this many actions of one kind on, their starts share a turn, and so do their outcomes. */
const leastBatch = 4;
const batchWaitMs = 1_500;

/** Runs the actions of each turn. Ends after the last action that was running when `turns$` ended. */
function perform(
  turns$: Observable<Turn>,
  { self, keys, service }: AgentSettings,
  { consul, server, managed, peers, clock }: AgentPorts,
  guard: GuardKeeper,
  latest: () => View,
): Observable<Observation> {
  const executors = createExecutors({
    consul,
    server,
    managed,
    peers,
    keys,
    member: self.name,
    service,
    clock,
    stopObstacle: () => obstacleAtStop(latest()),
    neededSpares: () => neededSpares(latest()),
  });
  return lanes(turns$.pipe(map((turn) => turn.plan.actions)), {
    laneOf,
    run: (action, signal) => execute(action, executors, clock, signal, guard.ready),
    started: (action): Observation => ({ kind: 'started', action, ...momentOf(clock) }),
    mayLast,
    batches: {
      groupOf: (action) => (isAdvance(action) ? 'advance' : 'slot' in action ? action.kind : null),
      join: (parts): Observation => ({ kind: 'batch', parts, ...momentOf(clock) }),
      least: leastBatch,
      waitMs: batchWaitMs,
      scheduler: clock.scheduler,
    },
  });
}

/** How long a leader that is asked to exit waits for a standby. By default, one tries to reconnect every 5 s. */
const successorMs = 12_000;
/** How long an agent that is asked to exit keeps trying to write what only it knows: a promotion, or what a restore has undone. */
const owedWritesMs = 5_000;

/** The loop keeps running meanwhile, so the lease is renewed and clients can write. */
function whenReadyToStop(asked$: Observable<Leaving>, latest: () => View, { scheduler }: Clock): Observable<Leaving> {
  return asked$.pipe(
    delayWhile((how) => how === 'in_order' && awaitsSuccessor(latest()), successorMs, scheduler),
    delayWhile(() => owesWriteBack(latest()) || owesPromotion(latest()), owedWritesMs, scheduler),
  );
}
