import { describeError } from '../base/errors.ts';
import { coalesced } from '../credentials/coalesced.ts';
import type { Credential } from '../credentials/credential.ts';
import type { ConsulPort, ServiceSpec } from './port.ts';

export type Registry = Pick<ConsulPort, 'registerService' | 'deregisterService'>;

const timeoutMs = 2_000;

/**
 * A Consul agent copies a service and its checks to the catalog with the token that registered them. Once that token is revoked,
 * the catalog silently keeps the last health status. So `refresh` registers every service again after the token has changed.
 * Consul preserves the status of the checks.
 */
export function keepRegistrations(registry: Registry, tokenNow: () => string | null): Registry & Credential {
  const registered = new Map<string, { readonly service: ServiceSpec; readonly token: string | null }>();
  const errors = new Map<string, string>();
  /** Callers wait for this, so that a repeated registration cannot undo a newer one or a deregistration. */
  let repeating: Promise<unknown> = Promise.resolve();

  const forget = async (id: string): Promise<void> => {
    registered.delete(id);
    await repeating;
    errors.delete(id);
  };
  const repeat = async (service: ServiceSpec, token: string | null): Promise<void> => {
    try {
      await registry.registerService(service, AbortSignal.timeout(timeoutMs));
      if (registered.has(service.id)) registered.set(service.id, { service, token });
      errors.delete(service.id);
    } catch (error) {
      errors.set(
        service.id,
        `the service ${service.name} still depends on the previous Consul token (${describeError(error)})`,
      );
    }
  };
  return {
    registerService: async (service, signal) => {
      await forget(service.id);
      const token = tokenNow();
      await registry.registerService(service, signal);
      registered.set(service.id, { service, token });
    },
    deregisterService: async (id, signal) => {
      await forget(id);
      await registry.deregisterService(id, signal);
    },
    refresh: coalesced(async () => {
      const token = tokenNow();
      const stale = [...registered.values()].filter((it) => it.token !== token || errors.has(it.service.id));
      repeating = Promise.all(stale.map(({ service }) => repeat(service, token)));
      await repeating;
    }),
    state: () => ({ errors: [...errors.values()], certificates: [] }),
  };
}
