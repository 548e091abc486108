import { distinctUntilChanged, EMPTY, exhaustMap, map, type Observable, switchMap, timer } from 'rxjs';
import { equal } from '../../base/equal.ts';
import type { LeaseEvent } from '../../domain/lease.ts';
import { senderOf } from '../../domain/server.ts';
import type { UrlAddress } from '../../domain/url.ts';
import type { WitnessPort } from '../../postgres/managed-port.ts';
import { freshLook } from '../../turn/select.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { attempt } from './attempt.ts';
import type { WitnessPorts } from './witness.ts';

const askEveryMs = 1_000;
const answerMs = 3_000;

/**
 * Asks the server from which this standby streams whether it is a primary, while the leader key stays vacant (L8.12). A lease that
 * has ended in this Consul does not stop a leader that renews one in another, or whose lifeline is gone.
 */
export function askSender(
  views$: Observable<View>,
  { witness, clock }: Pick<WitnessPorts, 'clock'> & { readonly witness: Pick<WitnessPort, 'isPrimary'> },
): Observable<LeaseEvent> {
  const answers$ = (sender: UrlAddress): Observable<boolean> =>
    timer(0, askEveryMs, clock.scheduler).pipe(
      exhaustMap(() => attempt(clock, answerMs, (signal) => witness.isPrimary(sender, signal))),
    );
  return views$.pipe(
    map(senderToAsk),
    distinctUntilChanged<UrlAddress | null>(equal),
    switchMap((sender) => (sender === null ? EMPTY : answers$(sender))),
    map((isPrimary): LeaseEvent => ({ kind: 'sender_role', isPrimary })),
  );
}

/** Candidates that stream wait for a whole lease anyway, and most vacancies end long before its half. */
function senderToAsk(view: View): UrlAddress | null {
  const { vacant } = view.memory.lead;
  if (vacant === null || view.nowMs - vacant.sinceMs < usualLeaseMs(view) / 2) return null;
  const look = freshLook(view.local);
  return look?.receiver?.status === 'streaming' ? senderOf(look) : null;
}
