import { type Observable, Subject } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import type { ConsulPort } from '../../consul/port.ts';

/** Consul holds requests while it elects a leader, so an election may show only as an answer that takes this long. */
const slowMs = 1_000;

export interface RecoveryWatch {
  /** The port to use instead of the original one. */
  readonly consul: ConsulPort;
  /** Emits when Consul's servers answer slowly, or for the first time after a failure. */
  readonly recovered$: Observable<void>;
}

/** Observes the requests that only Consul's leader can answer. Their results are unchanged. */
export function watchRecovery(consul: ConsulPort, clock: Clock): RecoveryWatch {
  const recovered$ = new Subject<void>();
  let hasFailed = false;
  const observed = <T>(request: Promise<T>): Promise<T> => {
    const sentAtMs = clock.monotonicMs();
    request.then(
      () => {
        const hadTrouble = hasFailed || clock.monotonicMs() - sentAtMs >= slowMs;
        hasFailed = false;
        if (hadTrouble) recovered$.next();
      },
      () => (hasFailed = true),
    );
    return request;
  };
  return {
    recovered$,
    consul: {
      ...consul,
      transact: (...args) => observed(consul.transact(...args)),
      createSession: (...args) => observed(consul.createSession(...args)),
      renewSession: (...args) => observed(consul.renewSession(...args)),
    },
  };
}
