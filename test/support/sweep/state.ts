import type { Pair } from './pair.ts';

export type Side = 'primary' | 'standby';

/** A moving consumer stays connected and confirms every row. An idle one has left, and a backlog waits for it. */
export type Pace = 'moving' | 'idle';

/** One thing that differs from a sound pair. */
export interface State {
  /** A path, such as `setting/standby/fsync=off`. Its first part is the group. */
  readonly name: string;
  /** It concerns slots directly, so it runs with both paces on every major. Other states run once. */
  readonly isCentral?: boolean;
  /** Nothing differs, so the new primary must also survive a restart. */
  readonly isSound?: boolean;
  /** It breaks nothing, and is judged by `harmless.ts` alone. */
  readonly isHarmless?: boolean;
  /** It cannot be brought about with an idle consumer. */
  readonly needsMovingConsumer?: boolean;
  /** A moving consumer also leaves a backlog first, and returns once the state holds. */
  readonly needsBacklog?: boolean;
  /** The paces at which nothing short of reading a file reveals it. */
  readonly isHiddenAt?: readonly Pace[];
  /** Runs before the data directories are copied. */
  readonly mount?: (pair: Pair) => Promise<void>;
  /** Runs before the agents start. */
  readonly prepare?: (pair: Pair) => Promise<void>;
  /** Waits for what `prepare` has asked of the agents. */
  readonly settle?: (pair: Pair) => Promise<void>;
  /** Throws `Refused` if PostgreSQL does not accept the state. */
  readonly apply: (pair: Pair) => Promise<void>;
}

export interface Trial {
  /** The state's name, the major and the pace: `hba/standby/reject@18-idle`. */
  readonly name: string;
  readonly state: State;
  readonly major: number;
  readonly pace: Pace;
}

/** PostgreSQL rejects the value, or does not start with it. */
export class Refused extends Error {}

export function groupOf({ name }: State): string {
  return name.split('/')[0]!;
}
