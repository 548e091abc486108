import type { ServiceSpec } from './port.ts';
import type { Answer } from './wire.ts';

/** A service as the local Consul agent has it, whoever registered it. */
export interface LocalService extends Omit<ServiceSpec, 'checks'> {
  readonly enableTagOverride: boolean;
  readonly checks: readonly { readonly id: string }[];
}

interface AgentService {
  readonly ID: string;
  readonly Service: string;
  readonly Tags?: readonly string[] | null;
  readonly Address?: string;
  readonly Port: number;
  readonly EnableTagOverride?: boolean;
}

interface AgentCheck {
  readonly CheckID: string;
  readonly ServiceID: string;
}

/** From the answers to `/v1/agent/services` and `/v1/agent/checks`. */
export function localServicesIn([, services]: Answer, [, checks]: Answer): readonly LocalService[] {
  const allChecks = Object.values((checks ?? {}) as Readonly<Record<string, AgentCheck>>);
  return Object.values((services ?? {}) as Readonly<Record<string, AgentService>>).map((service) => ({
    id: service.ID,
    name: service.Service,
    tags: service.Tags ?? [],
    address: service.Address === undefined || service.Address === '' ? null : service.Address,
    port: service.Port,
    enableTagOverride: service.EnableTagOverride === true,
    checks: allChecks.filter(({ ServiceID }) => ServiceID === service.ID).map(({ CheckID }) => ({ id: CheckID })),
  }));
}
