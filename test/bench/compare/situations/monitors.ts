import type { ConsulAgent } from '../../../sandbox/consul-server.ts';
import { serviceChecks } from '../../../support/services.ts';
import { scope, slot, type Monitor } from './site.ts';

async function linesAt(url: string): Promise<string[]> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(10_000) });
  return (await answer.text()).split('\n');
}

/** The Consul checks that docs/alerts.md says to alert on, and the metric that counts gaps. */
export function slotkeeperMonitor(consul: ConsulAgent, standbyUrl: () => string): Monitor {
  const alerts = async (): Promise<string[]> => {
    const checks = await serviceChecks(consul, `${scope}-slots`);
    if (checks.length === 0) return ['no check is registered'];
    return checks.filter(({ Status }) => Status !== 'passing').map(({ Status, Output }) => `${Status}: ${Output}`);
  };
  const gaps = new RegExp(`^slotkeeper_slot_gaps\\{.*slot="${slot}".*\\} [1-9]`);
  return {
    problem: async () => (await alerts())[0] ?? null,
    slotAlert: async () => (await alerts()).find((text) => text.includes(slot)) ?? null,
    loss: async () => (await linesAt(`${standbyUrl()}/metrics`)).find((line) => gaps.test(line)) ?? null,
  };
}

/** Any mention of a slot in the standby's metrics or status counts in Patroni's favor. */
export function patroniMonitor(standbyUrl: string): Monitor {
  const mention = async (): Promise<string | null> => {
    const pages = await Promise.all(['metrics', 'patroni'].map((path) => linesAt(`${standbyUrl}/${path}`)));
    return pages.flat().find((line) => line.includes(slot) || line.includes('slot')) ?? null;
  };
  return { problem: mention, slotAlert: mention, loss: mention };
}
