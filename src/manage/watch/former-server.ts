import { distinctUntilChanged, EMPTY, exhaustMap, map, type Observable, switchMap, timer } from 'rxjs';
import { equal } from '../../base/equal.ts';
import type { LeaseEvent } from '../../domain/lease.ts';
import { sqlstate } from '../../postgres/connection/sqlstate.ts';
import type { WitnessPort } from '../../postgres/managed-port.ts';
import { ServerError } from '../../postgres/port.ts';
import type { View } from '../../turn/view.ts';
import { type FormerServer, formerServerToAsk } from '../view/former-leader.ts';
import { attempt } from './attempt.ts';
import type { WitnessPorts } from './witness.ts';

const askEveryMs = 1_000;
const answerMs = 3_000;

/**
 * Asks the former leader's server whether it is a primary, while the leader key stays vacant (L8.12). A lease that has ended in
 * this Consul does not stop a leader that renews one in another, or whose lifeline is gone.
 */
export function askFormerServer(
  views$: Observable<View>,
  { witness, clock }: Pick<WitnessPorts, 'clock'> & { readonly witness: Pick<WitnessPort, 'primaryAt'> },
): Observable<LeaseEvent> {
  const isPrimary = async (
    { address, systemIdentifier }: FormerServer,
    signal: AbortSignal,
  ): Promise<boolean | null> => {
    try {
      return (await witness.primaryAt(address, signal)) === systemIdentifier;
    } catch (error) {
      if (error instanceof ServerError && error.sqlstate !== null) return isFullOrStopping(error) ? true : null;
      if (error instanceof ServerError && error.trouble === 'not_running') return false;
      throw error;
    }
  };
  const answers$ = (server: FormerServer): Observable<boolean | null> =>
    timer(0, askEveryMs, clock.scheduler).pipe(
      exhaustMap(() => attempt(clock, answerMs, (signal) => isPrimary(server, signal))),
    );
  return views$.pipe(
    map(formerServerToAsk),
    distinctUntilChanged<FormerServer | null>(equal),
    switchMap((server) => (server === null ? EMPTY : answers$(server))),
    map((answer): LeaseEvent => ({ kind: 'former_role', isPrimary: answer })),
  );
}

/**
 * Such a server may be a primary that has never answered this agent. Other rejections count only after an answer, because a wrong
 * password or the recovery of a fenced server would prevent the failover. Only the message tells a shutdown from a recovery.
 */
function isFullOrStopping(error: ServerError): boolean {
  return (
    error.sqlstate === sqlstate.tooManyConnections || error.message.includes('the database system is shutting down')
  );
}
