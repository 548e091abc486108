import { defer, ignoreElements, type Observable, retry, timer } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import type { ConsulPort } from '../../consul/port.ts';
import { answerWithin } from '../../consul/waiting.ts';
import { hasOwnRoleCheck, type ServiceConfig, withdrawMonitoring, withdrawRouting } from './service.ts';

const attemptMs = 10_000;
const pauseMs = 10_000;

/**
 * For an agent that registers no services: deregisters those that a killed or replaced agent has left. Nobody would update their
 * tags, so `sync` could name an asynchronous standby, and the check of `<scope>-slots` would stay critical. Completes when done.
 */
export function withdrawLeftServices(
  consul: ConsulPort,
  service: Pick<ServiceConfig, 'id' | 'monitoring'>,
  clock: Clock,
): Observable<never> {
  const withdraw = async (signal: AbortSignal): Promise<void> => {
    if (await hasOwnRoleCheck(consul, service.id, signal)) await withdrawRouting(consul, service, signal);
    await withdrawMonitoring(consul, service, 'not_last', signal);
  };
  return defer(() => answerWithin(clock, attemptMs, new AbortController().signal, withdraw)).pipe(
    // Trouble with Consul is reported elsewhere.
    retry({ delay: () => timer(pauseMs, clock.scheduler) }),
    ignoreElements(),
  );
}
