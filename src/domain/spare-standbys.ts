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

/**
 * The streams that must confirm WAL, but have not. Null = commits do not need the standby. Empty = too few other streams exist.
 * `setting`: a `synchronous_standby_names` that is not empty.
 */
export function unconfirmedSpares(
  spares: Spares,
  setting: string,
  streams: readonly ConfirmingStream[],
): readonly string[] | null {
  if (spares.kind === 'members') {
    const confirms = streams.some(
      ({ applicationName, hasConfirmed }) => hasConfirmed && spares.names.includes(applicationName),
    );
    return confirms ? null : spares.names;
  }
  const own = streams.find(({ slotName }) => slotName === spares.ownSlot);
  if (own?.syncState === 'async') return null;
  // The stop of a potential standby does not change which streams are synchronous.
  const roles = own?.syncState === 'potential' ? ['sync'] : ['sync', 'quorum', 'potential'];
  const others = streams.filter((stream) => stream !== own && roles.includes(stream.syncState));
  const confirmed = others.filter(({ hasConfirmed }) => hasConfirmed).toSorted((a, b) => a.priority - b.priority);
  const last = confirmed[requiredCount(setting) - 1];
  // Without a quorum, PostgreSQL may choose any stream of the same or a better priority, even one that confirms nothing.
  const mayBeAwaited = ({ syncState, priority }: ConfirmingStream): boolean =>
    last === undefined || (syncState !== 'quorum' && priority <= last.priority);
  const mute = others.filter((stream) => !stream.hasConfirmed && mayBeAwaited(stream));
  return last !== undefined && mute.length === 0 ? null : mute.map(({ applicationName }) => applicationName);
}
