import { type Clock, sleeplessClock } from '../../../src/base/clock.ts';
import { type Life, virtualClock } from '../virtual-clock.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { Barrier } from './barrier.ts';

/**
 * The clocks of one machine. While it is suspended its monotonic clock stands still, by which its timers go, and everybody
 * on it; the time since its start goes on.
 */
export class SimMachine {
  /** The monotonic clock that the agent and its lifeline make of the two. */
  readonly clockMs: () => number;
  readonly #time: VirtualTime;
  #sleptMs = 0;
  #asleepSinceMs: number | null = null;

  constructor(time: VirtualTime) {
    this.#time = time;
    const steadyMs = (): number => (this.#asleepSinceMs ?? time.nowMs()) - this.#sleptMs;
    this.clockMs = sleeplessClock(steadyMs, () => time.nowMs());
  }

  get isSuspended(): boolean {
    return this.#asleepSinceMs !== null;
  }

  suspend(): void {
    this.#asleepSinceMs ??= this.#time.nowMs();
  }

  resume(): void {
    this.#sleptMs += this.#time.nowMs() - (this.#asleepSinceMs ?? this.#time.nowMs());
    this.#asleepSinceMs = null;
  }
}

/**
 * One run of an agent's process: it can be killed, and it can be stopped for a while (SIGSTOP) and never know. Everything
 * that wakes it, timers and answers, goes through `whenAwake`: while it stands still nothing is sent and nothing is heard.
 */
export class SimProcess implements Life {
  alive = true;
  /** What the monotonic clock of this machine showed when the world began. */
  readonly originMs: number;
  /** Timers that are over and answers that have arrived meanwhile come all at once when it goes on. */
  readonly whenAwake: (run: () => void) => void;
  readonly #time: VirtualTime;
  readonly #machine: SimMachine;
  readonly #turn: Barrier;
  #frozenAtMs = 0;
  /** How far somebody has set the wall clock of its machine off; null = it has no clock yet. */
  wallJumpMs: (() => number) | null = null;

  constructor(time: VirtualTime, originMs: number, machine = new SimMachine(time)) {
    this.#time = time;
    this.#machine = machine;
    this.originMs = originMs;
    this.#turn = new Barrier(time, () => 0);
    this.whenAwake = (run) => {
      this.#turn.whenOpen(run);
    };
  }

  get isFrozen(): boolean {
    return !this.#turn.isOpen;
  }

  /** How long it has been standing still; 0 = it does not. */
  get frozenForMs(): number {
    return this.isFrozen ? this.#time.nowMs() - this.#frozenAtMs : 0;
  }

  freeze(): void {
    if (!this.isFrozen) this.#frozenAtMs = this.#time.nowMs();
    this.#turn.close();
  }

  thaw(): void {
    if (this.isFrozen) this.#turn.open();
  }

  /** The clocks of this process. `wallJumpMs`: how far somebody has set the wall clock off. */
  clock(wallJumpMs: () => number): Clock {
    this.wallJumpMs = wallJumpMs;
    const real = virtualClock(this.#time, this, this.originMs);
    const monotonicMs = (): number => this.originMs + this.#machine.clockMs();
    return {
      monotonicMs,
      wallMs: () => real.wallMs() + wallJumpMs(),
      scheduler: { now: monotonicMs, schedule: real.scheduler.schedule.bind(real.scheduler) },
    };
  }

  /** Resolves when this process has its turn; never once it is dead. */
  async turn(): Promise<void> {
    await this.#turn.passed();
    if (!this.alive) await new Promise<never>(() => undefined);
  }
}
