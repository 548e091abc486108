import type { ConsulAgent } from '../sandbox/consul-server.ts';

export interface ServiceCheck {
  readonly CheckID: string;
  readonly Status: string;
  readonly Output: string;
}

/** The IDs of the instances that clients find with `?passing`, which is stricter than DNS. */
export async function passingInstances(consul: ConsulAgent, service: string, tag: string): Promise<readonly string[]> {
  const answer = await consul.request('GET', `/v1/health/service/${service}?passing&tag=${tag}`);
  return (JSON.parse(answer) as readonly { readonly Service: { readonly ID: string } }[]).map(
    ({ Service }) => Service.ID,
  );
}

/** The checks of a service in Consul's catalog. */
export async function serviceChecks(consul: ConsulAgent, service: string): Promise<readonly ServiceCheck[]> {
  return JSON.parse(await consul.request('GET', `/v1/health/checks/${service}`)) as readonly ServiceCheck[];
}
