import type { Place } from './place.ts';
import type { ServerUser } from '../control/server-user.ts';
import type { ManagedServerSettings } from './settings.ts';

/** What every task on a managed server needs to know. `user` is determined anew for each task. */
export interface ManagedContext {
  readonly settings: ManagedServerSettings;
  readonly place: Place;
  readonly user: ServerUser;
  /** Configuration files are written by one work at a time. */
  readonly alone: <T>(write: () => Promise<T>) => Promise<T>;
}

/** Runs the tasks one after the other, even if one fails. */
export function oneAtATime(): ManagedContext['alone'] {
  let last: Promise<unknown> = Promise.resolve();
  return (write) => {
    const next = last.then(write);
    last = next.catch(() => undefined);
    return next;
  };
}
