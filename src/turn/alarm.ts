import type { CheckState } from '../domain/service.ts';

/** The recent past of one thing that is wrong, or was. */
export interface Occurrence {
  /** When it began this time. Each short break moves that forward, so that it lasts only if it is present most of the time. */
  readonly sinceMs: number;
  /** When it was counted as having returned, oldest first. */
  readonly countedAtMs: readonly number[];
  /** It has been counted this time. */
  readonly isCounted: boolean;
  /** Null = it is present. */
  readonly endedAtMs: number | null;
  /** It has lasted or returned often enough to raise an alert. */
  readonly isDue: boolean;
}

/** Whether the check of `<scope>-slots` raises an alert, and what is needed to decide that again (`agent/plan/alarm.ts`). */
export interface Alarm {
  /**
   * `unread`: Consul's keys have not been read yet. `restarted`: an earlier run may have raised an alert, and this one cannot tell
   * yet whether it is over. `brief` and `pending`: something is wrong, but has not lasted.
   */
  readonly state: 'unread' | 'restarted' | 'brief' | 'pending' | CheckState['status'];
  readonly occurrences: ReadonlyMap<string, Occurrence>;
  /** Since when something has been wrong without a break; null = nothing is. */
  readonly wrongSinceMs: number | null;
  /** The agent has just started, and the keys may not show its first poll yet. They can then lack a primary that runs. */
  readonly isNew?: true;
}

export const noAlarm: Alarm = { state: 'unread', occurrences: new Map(), wrongSinceMs: null, isNew: true };
