// Whether a primary's commits can do without one standby, by what the other streams have just confirmed.

import { requiredCount } from './commit-rule.ts';

/**
 * The standbys that must be shown to confirm WAL before one is stopped. `listed`: those that `synchronous_standby_names` then waits
 * for, without the stream of `ownSlot`. `members`: one of these, which the leader would put into that list.
 */
export type Spares =
  | { readonly kind: 'listed'; readonly ownSlot: string }
  | { readonly kind: 'members'; readonly names: readonly string[] };

/** A stream in the state `streaming`. */
export interface ConfirmingStream {
  readonly applicationName: string;
  readonly slotName: string | null;
  readonly syncState: string;
  /** Among those that are not `async`, a lower one is chosen first, unless the list is a quorum. */
  readonly priority: number;
  /** Whether it has confirmed WAL that was written for this check. */
  readonly hasConfirmed: boolean;
}

/** `setting`: a `synchronous_standby_names` that is not empty. */
export function haveConfirmed(spares: Spares, setting: string, streams: readonly ConfirmingStream[]): boolean {
  if (spares.kind === 'members')
    return streams.some(({ applicationName, hasConfirmed }) => hasConfirmed && spares.names.includes(applicationName));
  const own = streams.find(({ slotName }) => slotName === spares.ownSlot);
  if (own?.syncState === 'async') return true;
  const required = requiredCount(setting);
  const others = streams.filter((stream) => stream !== own && stream.syncState !== 'async');
  const confirmed = others.filter(({ hasConfirmed }) => hasConfirmed).toSorted((a, b) => a.priority - b.priority);
  const last = confirmed[required - 1];
  if (last === undefined) return false;
  // Without a quorum, PostgreSQL may choose any stream of the same or a better priority, even one that confirms nothing.
  return others.every(
    ({ syncState, priority, hasConfirmed }) => hasConfirmed || syncState === 'quorum' || priority > last.priority,
  );
}
