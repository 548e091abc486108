import {
  distinctUntilChanged,
  EMPTY,
  exhaustMap,
  filter,
  map,
  merge,
  mergeAll,
  mergeMap,
  type Observable,
  share,
  switchMap,
  timer,
} from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import type { ScopeKeys } from '../../consul/keys.ts';
import { heartbeat } from '../../consul/lease-writes.ts';
import type { ConsulPort } from '../../consul/port.ts';
import { beatEveryMs, bindingTerms, confirmedLease, type LeaseEvent } from '../../domain/lease.ts';
import type { WitnessPort } from '../../postgres/managed-port.ts';
import { leadingTerm, ownLease } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { attempt } from './attempt.ts';

interface Poll {
  readonly startedAtMs: number;
  /** For each connection, a time at which it had not logged in yet. */
  readonly absentAtMs: ReadonlyMap<string, number>;
  readonly vouched: ReadonlySet<string>;
}

export interface HeartbeatPorts {
  readonly consul: Pick<ConsulPort, 'transact'>;
  readonly witness: Pick<WitnessPort, 'connections'>;
  readonly keys: ScopeKeys;
  readonly clock: Clock;
}

interface NextBeat {
  readonly session: string;
  readonly term: number;
  readonly index: number;
  readonly dueAtMs: number;
  readonly everyMs: number;
  readonly limitMs: number;
}

const retryMs = 1_000;
const pollMs = 150;

/**
 * Renews a leader's extended lease. An unanswered heartbeat is followed by another without being cancelled. While the
 * heartbeat is late, the local server is polled for vouchers.
 */
export function keepHeartbeat(
  views$: Observable<View>,
  { consul, witness, keys, clock }: HeartbeatPorts,
): Observable<LeaseEvent> {
  const next$ = views$.pipe(map(nextBeat), distinctUntilChanged<NextBeat | null>(equal), share());
  const whileDue$ = (lateMs: number, periodMs: number): Observable<NextBeat> =>
    next$.pipe(
      switchMap((next) => {
        if (next === null) return EMPTY;
        const waitMs = Math.max(0, next.dueAtMs + lateMs - clock.monotonicMs());
        return timer(waitMs, Math.min(periodMs, next.everyMs), clock.scheduler).pipe(map(() => next));
      }),
    );
  const beats$ = whileDue$(0, retryMs).pipe(
    mergeMap((next, count) =>
      attempt(clock, next.limitMs, async (signal): Promise<LeaseEvent | null> => {
        const fromMs = clock.monotonicMs();
        const result = await consul.transact(heartbeat(keys, next, count + 1), signal);
        return result.kind === 'done' ? { kind: 'beat', index: next.index, fromMs } : null;
      }),
    ),
  );
  const readVouchers = voucherReader(witness, clock);
  const vouchers$ = whileDue$(2 * pollMs, pollMs).pipe(
    exhaustMap(({ limitMs }) => attempt(clock, limitMs / 4, readVouchers)),
    mergeAll(),
  );
  return merge(beats$, vouchers$).pipe(filter((event) => event !== null));
}

function nextBeat(view: View): NextBeat | null {
  const own = confirmedLease(ownLease(view));
  if (own === null || view.session.kind !== 'held' || leadingTerm(view) === null) return null;
  const { term, index, terms, beatAtMs } = own;
  const everyMs = Math.min(...bindingTerms(ownLease(view)).map((binding) => beatEveryMs(binding.terms)));
  // After a jump of the clock, the lease must be proven at once (L1.15).
  const jumpAtMs = view.memory.lead.clockJump?.atMs ?? -Infinity;
  const dueAtMs = jumpAtMs > beatAtMs ? jumpAtMs : beatAtMs + everyMs;
  return { session: view.session.id, term, index, dueAtMs, everyMs, limitMs: terms.shortMs };
}

/**
 * Polls the leader's server for vouchers that it has not returned before. A witness binds itself after its login
 * has succeeded. So a voucher counts from the last poll that did not show its connection, however long its packets were delayed.
 */
export function voucherReader(
  witness: Pick<WitnessPort, 'connections'>,
  clock: Pick<Clock, 'monotonicMs'>,
): (signal: AbortSignal) => Promise<readonly LeaseEvent[]> {
  let last: Poll | null = null;
  return async (signal) => {
    const before = last;
    const startedAtMs = clock.monotonicMs();
    const connections = await witness.connections(signal);
    const absentAt = (id: string): number => before?.absentAtMs.get(id) ?? before?.startedAtMs ?? -Infinity;
    const vouchers = connections.filter(({ hasVouched }) => hasVouched);
    const absentAtMs = new Map(connections.map(({ id }) => [id, absentAt(id)]));
    last = { startedAtMs, absentAtMs, vouched: new Set(vouchers.map(({ id }) => id)) };
    return vouchers
      .filter(({ id }) => before?.vouched.has(id) === false)
      .map(({ id, signature }) => ({ kind: 'voucher', signature, fromMs: absentAt(id) }));
  };
}
