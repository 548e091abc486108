import { distinctUntilChanged, EMPTY, exhaustMap, map, merge, type Observable, timer } from 'rxjs';
import { equal } from '../../base/equal.ts';
import type { LeaseEvent } from '../../domain/lease.ts';
import type { Lifeline, ManagedServer } from '../../postgres/managed-port.ts';
import type { Observation } from '../../turn/observation.ts';
import type { View } from '../../turn/view.ts';
import { askFormerServer } from './former-server.ts';
import { type HeartbeatPorts, keepHeartbeat } from './heartbeat.ts';
import { keepWitness, tryLogins, type WitnessPorts } from './witness.ts';

interface LeasePorts extends Omit<HeartbeatPorts & WitnessPorts, 'witness'> {
  readonly managed: ManagedServer | null;
  readonly lifeline: Lifeline | null;
}

const watchdogEveryMs = 10_000;

/** Runs both sides of the extended lease. Like session renewals, they never wait for the agent's actions. */
export function keepLease(
  views$: Observable<View>,
  { managed, lifeline, ...rest }: LeasePorts,
): Observable<Observation> {
  if (managed === null) return EMPTY;
  const { clock } = rest;
  const ports = { ...rest, witness: managed.witness };
  const readNeeds = lifeline?.watchdogNeeds;
  const watchdog$ =
    readNeeds === undefined
      ? EMPTY
      : timer(0, watchdogEveryMs, clock.scheduler).pipe(
          exhaustMap(readNeeds),
          map((needs): LeaseEvent => ({ kind: 'watchdog', needs })),
          distinctUntilChanged<LeaseEvent>(equal),
        );
  return merge(
    keepHeartbeat(views$, ports),
    keepWitness(views$, ports),
    tryLogins(views$, ports),
    askFormerServer(views$, ports),
    watchdog$,
  ).pipe(map((event): Observation => ({ kind: 'lease', event, atMs: clock.monotonicMs(), wallMs: clock.wallMs() })));
}
