import { setTimeout } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { ConsulAgent } from '../sandbox/consul-server.ts';
import { type ServiceCheck, serviceChecks } from './services.ts';

export interface CheckRecord {
  /** Every state that a check has had, in order. */
  states(): readonly ServiceCheck[];
  /** Those that were not passing. */
  alerts(): readonly ServiceCheck[];
}

/** Follows the checks of a service until the test ends, with the blocking query of `consul watch`. */
export async function recordChecks(consul: ConsulAgent, service: string): Promise<CheckRecord> {
  const states: ServiceCheck[] = [];
  const add = (checks: readonly ServiceCheck[]): void => {
    for (const { CheckID, Status, Output } of checks) {
      const last = states.findLast((state) => state.CheckID === CheckID);
      if (last?.Status !== Status || last.Output !== Output) states.push({ CheckID, Status, Output });
    }
  };
  const stop = new AbortController();
  const follow = async (): Promise<void> => {
    let index = '0';
    while (!stop.signal.aborted) {
      try {
        const answer = await fetch(`${consul.url}/v1/health/checks/${service}?index=${index}`, { signal: stop.signal });
        add((await answer.json()) as readonly ServiceCheck[]);
        index = answer.headers.get('X-Consul-Index') ?? '0';
      } catch {
        // The test may restart Consul.
        await setTimeout(200);
      }
    }
  };
  add(await serviceChecks(consul, service));
  const following = follow();
  onTestFinished(() => {
    stop.abort();
    return following;
  });
  return { states: () => states, alerts: () => states.filter(({ Status }) => Status !== 'passing') };
}
