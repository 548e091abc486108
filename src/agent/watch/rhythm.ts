import type { Subscription } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';

/** When the next look is due, in milliseconds after the end of the last one. */
export interface Pace {
  readonly afterMs: number;
  /** If the server has written nothing since the last look began. */
  readonly atLatestMs: number;
  readonly glance: Glancing | null;
}

/** Between two looks, a primary can be asked with a cheap question whether the next look must come earlier. */
export interface Glancing {
  readonly everyMs: number;
  /** Whether it is a reason to look that a consumer has moved. */
  readonly followsConsumers: boolean;
  /** The same if a walsender has changed its state, or a standby has WAL to confirm. */
  readonly followsStandbys: boolean;
}

/** Whether the server has written anything since the last look began; `something` also if that cannot be detected. */
export type Heard = 'nothing' | 'something';

/** What is due now. */
export type Due = 'look' | 'glance';

/** Valid until the first call of `setPace`. */
const firstPace: Pace = { afterMs: 1_000, atLatestMs: 1_000, glance: null };

/** When to look again: one pace after the last look, later while the server writes nothing, or at once after a nudge. */
export class Rhythm {
  readonly #clock: Clock;
  #pace = firstPace;
  #heard: Heard = 'something';
  /** A write is noticed before it takes effect. The look that followed may have been too early, so the next one is not put off. */
  #hasStirred = false;
  /** There was a nudge during a look. Its cause may be newer than the result of that look. */
  #isNudged = false;
  /** Ends the wait that is going on. */
  #wake: ((due: Due) => void) | null = null;
  #waitsSinceMs = 0;
  /** When the last look was over; null = one is being made. */
  #lookedAtMs: number | null = null;
  #timer: Subscription | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A new pace also applies to a wait that has begun. */
  setPace(pace: Pace): void {
    if (equal(pace, this.#pace)) return;
    this.#pace = pace;
    this.#setTimer();
  }

  /** Whether the next look may be put off as long as the server writes nothing. */
  mayPostpone(): boolean {
    return this.#pace.atLatestMs > this.#pace.afterMs;
  }

  /** Before a look: `nothing` = `stir` is called when something happens from now on. */
  begin(heard: Heard): void {
    this.#heard = heard === 'nothing' && this.#hasStirred ? 'something' : heard;
    this.#hasStirred = false;
    this.#lookedAtMs = null;
  }

  glancing(): Glancing | null {
    return this.#pace.glance;
  }

  noteActivity(): void {
    this.#heard = 'something';
    this.#hasStirred = true;
    this.#setTimer();
  }

  nudge(): void {
    if (this.#wake === null) this.#isNudged = true;
    else this.#wake('look');
  }

  /** Resolves when a look or a glance is due. One wait at a time. */
  wait(): Promise<Due> {
    if (this.#isNudged) {
      this.#isNudged = false;
      return Promise.resolve('look');
    }
    return new Promise((resolve) => {
      // Counted from here: a pace that changes all the time must not put the next look off for ever.
      this.#waitsSinceMs = this.#clock.monotonicMs();
      this.#lookedAtMs ??= this.#waitsSinceMs;
      this.#wake = (due) => {
        this.#timer?.unsubscribe();
        this.#wake = null;
        resolve(due);
      };
      this.#setTimer();
    });
  }

  #setTimer(): void {
    if (this.#wake === null || this.#lookedAtMs === null) return;
    this.#timer?.unsubscribe();
    const { afterMs, atLatestMs, glance } = this.#pace;
    const lookAtMs = this.#lookedAtMs + (this.#heard === 'nothing' ? atLatestMs : afterMs);
    const glanceAtMs = this.#waitsSinceMs + (glance?.everyMs ?? Infinity);
    const due: Due = glanceAtMs < lookAtMs ? 'glance' : 'look';
    const leftMs = Math.min(lookAtMs, glanceAtMs) - this.#clock.monotonicMs();
    this.#timer = this.#clock.scheduler.schedule(() => this.#wake?.(due), Math.max(0, leftMs));
  }
}
