import { map, Observable } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import type { Observation } from '../../turn/observation.ts';

/** The part of the lifeline that watches the wall clock. */
export interface ClockWatcher {
  /** The listener is called when a jump has shortened the guard. The result removes it. */
  onClockJump(listener: () => void): () => void;
}

/**
 * A tick for each jump of the wall clock that the lifeline sees (L1.15). The lifeline then allows a second for a renewal,
 * whereas an idle agent reads its clocks only every few seconds.
 */
export function watchClockJumps(lifeline: Partial<ClockWatcher> | null, clock: Clock): Observable<Observation> {
  return new Observable<void>((subscriber) => lifeline?.onClockJump?.(() => subscriber.next())).pipe(
    map((): Observation => ({ kind: 'tick', atMs: clock.monotonicMs(), wallMs: clock.wallMs() })),
  );
}
