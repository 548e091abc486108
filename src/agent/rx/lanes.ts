import { Observable, type SchedulerLike, type Subscription } from 'rxjs';

/** How work of type `W` gets its lane, runs, and is reported as events of type `E`. */
export interface LaneOptions<W, E> {
  readonly laneOf: (work: W) => string;
  /** Runs the work. Success and failure both resolve to one event. Must not reject. */
  readonly run: (work: W, signal: AbortSignal) => Promise<E>;
  readonly started: (work: W) => E;
  /** Work that may take any time. It is aborted when `wanted$` completes, instead of being awaited. */
  readonly mayLast?: (work: W) => boolean;
  readonly batches?: Batches<W, E>;
}

/** Reports similar work that starts together in few events, for a subscriber to which every event is expensive. */
export interface Batches<W, E> {
  /** Null = never part of a batch. */
  readonly groupOf: (work: W) => string | null;
  /** A smaller group is reported piece by piece. */
  readonly least: number;
  /** How long a result waits at most for the rest of its group. Its lane stays busy meanwhile. */
  readonly waitMs: number;
  readonly join: (events: readonly E[]) => E;
  readonly scheduler: SchedulerLike;
}

/**
 * Runs the work in each list of `wanted$`, at most one piece per lane at a time, without a queue. Work for a busy lane is
 * dropped, because the next list contains it again if it is still wanted. So the newest list always counts. No standard rxjs
 * operator does this: `exhaustMap` keeps the oldest, `concatMap` queues, `switchMap` abandons running work.
 *
 * When `wanted$` completes, the result completes after the running work has ended, except work that may last. Unsubscribing
 * aborts everything.
 */
export function lanes<W, E>(wanted$: Observable<readonly W[]>, options: LaneOptions<W, E>): Observable<E> {
  return new Observable<E>((subscriber) => {
    const abort = new AbortController();
    const drain = new AbortController();
    const busy = new Set<string>();
    let isDrained = false;
    const finish = (): void => {
      if (isDrained && busy.size === 0) subscriber.complete();
    };
    const run = (work: W): Promise<E> => options.run(work, (options.mayLast?.(work) === true ? drain : abort).signal);
    const beginBatch = (
      works: readonly (readonly [lane: string, W])[],
      { join, waitMs, scheduler }: Batches<W, E>,
    ): void => {
      subscriber.next(join(works.map(([, work]) => options.started(work))));
      const ended = new Map<string, E>();
      let left = works.length;
      let timer: Subscription | null = null;
      const report = (): void => {
        timer?.unsubscribe();
        timer = null;
        const events = [...ended.values()];
        for (const lane of ended.keys()) busy.delete(lane);
        ended.clear();
        subscriber.next(join(events));
        finish();
      };
      for (const [lane, work] of works) {
        run(work).then(
          (event) => {
            ended.set(lane, event);
            left -= 1;
            if (left === 0) report();
            else timer ??= scheduler.schedule(report, waitMs);
          },
          (error: unknown) => subscriber.error(error),
        );
      }
    };
    const begin = (work: W, lane: string): void => {
      subscriber.next(options.started(work));
      run(work).then(
        (event) => {
          // The lane must be free before the event is emitted, because the next plan may use it at once.
          busy.delete(lane);
          subscriber.next(event);
          finish();
        },
        (error: unknown) => subscriber.error(error),
      );
    };
    const subscription = wanted$.subscribe({
      next: (works) => {
        const { batches } = options;
        const due = new Map<string, W>();
        for (const work of works) {
          const lane = options.laneOf(work);
          if (!busy.has(lane)) due.set(lane, work);
          busy.add(lane);
        }
        const groups = [...Map.groupBy(due, ([, work]) => batches?.groupOf(work) ?? null)]
          .filter(([name, group]) => name !== null && group.length >= (batches?.least ?? Infinity))
          .map(([, group]) => group);
        for (const group of groups) for (const [lane] of group) due.delete(lane);
        for (const [lane, work] of due) if (!abort.signal.aborted) begin(work, lane);
        for (const group of groups) if (batches !== undefined && !abort.signal.aborted) beginBatch(group, batches);
      },
      error: (error: unknown) => subscriber.error(error),
      complete: () => {
        isDrained = true;
        drain.abort();
        finish();
      },
    });
    return () => {
      subscription.unsubscribe();
      abort.abort();
      drain.abort();
    };
  });
}
