import {
  distinctUntilChanged,
  EMPTY,
  filter,
  ignoreElements,
  map,
  merge,
  mergeMap,
  type Observable,
  share,
  Subject,
  switchMap,
  timer,
} from 'rxjs';
import type { Clock } from '../base/clock.ts';
import { addressOf } from '../cluster/members.ts';
import { beatEveryMs, type LeaseEvent } from '../domain/lease.ts';
import type { Voucher, WitnessPort } from '../postgres/managed-port.ts';
import { consentDueMs, mayVouch, witnessed } from '../view/lead/seen-lease.ts';
import type { View } from '../view/view.ts';
import { attempt } from './attempt.ts';

export interface WitnessPorts {
  readonly witness: Pick<WitnessPort, 'vouch'>;
  readonly clock: Clock;
  /** The newest view. It contains every event as soon as that has been emitted. */
  readonly latest: () => View;
}

/** Each attempt uses a new connection, because TCP resumes an old one only seconds after an interruption has ended. */
const attemptEveryMs = 500;
const loginMs = 3_000;
const longestHoldMs = 1_000;
/** Above the age at which `watchPrefix` repeats a held read on request. */
const rereadAfterMs = 1_200;

/** While the leader's heartbeat is late, vouches for the leader whenever its server answers, and wakes the agent's loop. */
export function keepWitness(
  views$: Observable<View>,
  { witness, clock, latest }: WitnessPorts,
): Observable<LeaseEvent> {
  const from$ = (dueAtMs: (view: View) => number | null): Observable<number> =>
    views$.pipe(
      map(dueAtMs),
      distinctUntilChanged(),
      switchMap((atMs) =>
        atMs === null ? EMPTY : timer(Math.max(0, atMs - clock.monotonicMs()) + 2, attemptEveryMs, clock.scheduler),
      ),
    );
  const late$ = from$(lateAtMs).pipe(share());
  const consentDue$ = from$((view) => {
    const seen = witnessed(view);
    return seen === null ? null : consentDueMs(seen);
  });
  const bound$ = new Subject<LeaseEvent>();
  let heldUntilMs = -Infinity;
  const bind = ({ index, holdMs }: Voucher): boolean => {
    if (voucherOf(latest())?.index !== index) return false;
    heldUntilMs = clock.monotonicMs() + holdMs;
    bound$.next({ kind: 'vouching' });
    return true;
  };
  const attempts$ = late$.pipe(
    // Each connection occupies one of the leader's max_wal_senders.
    filter(() => clock.monotonicMs() >= heldUntilMs),
    map(() => voucherOf(latest())),
    filter((voucher) => voucher !== null),
    mergeMap((voucher) =>
      attempt(clock, loginMs + voucher.holdMs, (signal) =>
        witness.vouch(voucher, () => !signal.aborted && bind(voucher), signal),
      ),
    ),
    ignoreElements(),
  );
  return merge(bound$, attempts$, merge(late$, consentDue$).pipe(map((): LeaseEvent => ({ kind: 'late' }))));
}

/** Emits when the keys must be read again: a broken blocking query looks like a silent leader. Once for each answer. */
export function silenceToConfirm(views$: Observable<View>): Observable<unknown> {
  return views$.pipe(
    map((view) => {
      const { contact } = view.consul;
      const isLate = view.nowMs >= (lateAtMs(view) ?? Infinity);
      return isLate && contact.kind === 'good' && view.nowMs - contact.atMs >= rereadAfterMs ? contact.atMs : null;
    }),
    filter((atMs) => atMs !== null),
    distinctUntilChanged(),
  );
}

function lateAtMs(view: View): number | null {
  const seen = witnessed(view);
  return seen === null ? null : seen.beatAtMs + 2 * beatEveryMs(seen.terms);
}

function voucherOf(view: View): Voucher | null {
  const { keys } = view.consul;
  const seen = witnessed(view);
  if (seen === null || keys?.lease == null || !mayVouch(view)) return null;
  const key = keys.members.get(seen.terms.leader);
  const address = key === undefined ? null : addressOf(key);
  if (address === null) return null;
  const holdMs = Math.min(longestHoldMs, seen.terms.shortMs / 10);
  return { host: address.host, port: address.port, index: keys.lease.modifyIndex, holdMs };
}
