import {
  defer,
  distinctUntilChanged,
  EMPTY,
  filter,
  ignoreElements,
  map,
  merge,
  mergeMap,
  type Observable,
  repeat,
  share,
  Subject,
  switchMap,
  timer,
} from 'rxjs';
import { backoffMs, type BackoffPolicy } from '../../base/backoff.ts';
import type { Clock } from '../../base/clock.ts';
import { addressOf } from '../../cluster/members.ts';
import { beatEveryMs, type LeaseEvent, type LeaseTerms, shortLeaseMs } from '../../domain/lease.ts';
import type { Voucher, WitnessPort } from '../../postgres/managed-port.ts';
import { configOf } from '../../turn/select.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { isJustInterrupted } from '../view/interruption.ts';
import { awaitsLogin, consentDueMs, mayVouch, witnessed } from '../view/seen-lease.ts';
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
const loginBackoff: BackoffPolicy = { firstMs: 250, factor: 2, maxMs: 5_000 };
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
  const bind = ({ signature, holdMs }: Voucher): boolean => {
    if (voucherOf(latest())?.signature !== signature) return false;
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

/** Logs in to each new leader's server, without vouching. The leader lists only members that have succeeded. */
export function tryLogins(views$: Observable<View>, { witness, clock, latest }: WitnessPorts): Observable<LeaseEvent> {
  const login = async (signal: AbortSignal): Promise<LeaseEvent | null> => {
    const view = latest();
    const terms = awaitsLogin(view);
    const voucher = terms === null ? null : voucherUnder(view, terms);
    if (terms === null || voucher === null) return null;
    await witness.vouch(voucher, () => false, signal);
    return { kind: 'logged_in', term: terms.term };
  };
  const untilLoggedIn$ = defer(() => attempt(clock, loginMs, login)).pipe(
    repeat({ delay: (count) => timer(backoffMs(loginBackoff, count, 1), clock.scheduler) }),
    filter((event) => event !== null),
  );
  return views$.pipe(
    map((view) => (isJustInterrupted(view) ? null : (awaitsLogin(view)?.term ?? null))),
    distinctUntilChanged(),
    switchMap((term) => (term === null ? EMPTY : untilLoggedIn$)),
  );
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
  return seen === null ? null : seen.beatAtMs + 2 * beatEveryMs(expectedTerms(view, seen.terms));
}

/** An edit that is newer than the heartbeat may have shortened the lease, by terms that this member could not read any more. */
function expectedTerms(view: View, terms: LeaseTerms): LeaseTerms {
  const { keys } = view.consul;
  const timeout = configOf(view)?.lead.failoverTimeout ?? null;
  if (timeout === null || (keys?.config?.modifyIndex ?? 0) <= (keys?.beat?.modifyIndex ?? 0)) return terms;
  return { ...terms, shortMs: Math.min(terms.shortMs, shortLeaseMs(usualLeaseMs(view), timeout)) };
}

function voucherOf(view: View): Voucher | null {
  const seen = witnessed(view);
  return seen === null || !mayVouch(view) ? null : voucherUnder(view, expectedTerms(view, seen.terms));
}

function voucherUnder({ consul: { keys }, memory }: View, terms: LeaseTerms): Voucher | null {
  const key = keys?.members.get(terms.leader);
  const address = key === undefined ? null : addressOf(key);
  const signature = terms.sessions === null ? keys?.lease?.modifyIndex : memory.lead.lease.witness?.session;
  if (address === null || signature === undefined) return null;
  const holdMs = Math.min(longestHoldMs, terms.shortMs / 10);
  return { host: address.host, port: address.port, signature: String(signature), holdMs };
}
