// A host that dies closes no connection. Its standbys report a stream until `wal_receiver_timeout`, an idle primary sends nothing
// that could be missed, and the leader key stays for `ttl`. Consul's own failure detector notices within seconds, and costs us nothing.

import { concatMap, EMPTY, expand, Observable, pairwise, startWith, timer } from 'rxjs';
import { type Clock, momentOf } from '../../base/clock.ts';
import type { ConsulPort, FailedInstances } from '../../consul/port.ts';
import { anySite } from '../../domain/hints/site.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { Observation } from '../../turn/observation.ts';

/** Between two reads. A read for a service that the token may not see can return at every change in the catalog. */
const pauseMs = 2_000;
const unknown: FailedInstances = { index: 0, ids: [] };

/** Reports each member whose Consul agent has failed, by the instances of `service`. Only the leader's is kept (`reportedProblems`). */
export function watchFailedHosts(
  { failedInstances }: Pick<ConsulPort, 'failedInstances'>,
  service: string,
  clock: Clock,
): Observable<Observation> {
  if (failedInstances === undefined) return EMPTY;
  const read$ = (index: number): Observable<FailedInstances> =>
    new Observable((subscriber) => {
      const stop = new AbortController();
      // Trouble with Consul is reported elsewhere.
      void failedInstances(service, index, stop.signal)
        .catch(() => unknown)
        .then((read) => {
          subscriber.next(read.index < index ? { ...read, index: 0 } : read);
          subscriber.complete();
        });
      return () => stop.abort();
    });
  return read$(0).pipe(
    expand(({ index }) => timer(pauseMs, clock.scheduler).pipe(concatMap(() => read$(index)))),
    startWith(unknown),
    pairwise(),
    concatMap(([before, now]) => [
      ...before.ids.filter((id) => !now.ids.includes(id)).map((id) => changeOf(id, false, clock)),
      ...now.ids.filter((id) => !before.ids.includes(id)).map((id) => changeOf(id, true, clock)),
    ]),
  );
}

function changeOf(id: string, present: boolean, clock: Clock): Observation {
  const subject = id.slice(id.lastIndexOf('/') + 1);
  const what = `Consul cannot reach the host of the leader, ${subject}; it may be down`;
  const fix = hints.leader_host_failed(anySite, subject);
  const problem = { code: 'leader_host_failed', subject, severity: 'warning', what, fix } as const;
  return { kind: 'problem', problem, present, key: id, ...momentOf(clock) };
}
