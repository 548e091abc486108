import type { CatalogNode, SessionSpec } from '../../consul/port.ts';
import { managedTtlSeconds } from '../../domain/lead.ts';
import { timesOf } from '../../turn/select.ts';
import type { Self, View } from '../../turn/view.ts';

/** Whose session it is, and what ends it besides its TTL. */
export interface SessionTies {
  readonly self: Self;
  /** Checks of the Consul agent's node. */
  readonly sessionChecks: readonly string[];
  /** A node of its own, so that it does not end when the Consul agent leaves its cluster; null = that agent's. */
  readonly sessionNode: CatalogNode | null;
}

/** What an agent asks of its Consul session. */
export function sessionSpec({ self, sessionChecks, sessionNode }: SessionTies, view: View): SessionSpec {
  const common = { name: `${self.scope}-${self.name}`, ...(sessionNode === null ? {} : { node: sessionNode }) };
  if (self.ha === 'manage') return { ...common, ...managedSpec(sessionChecks, timesOf(view).ttl) };
  return {
    ...common,
    // Consul doubles a session's TTL before it acts on it, so half of the configured one is asked for, as Patroni does.
    ttlSeconds: Math.max(1, Math.floor(timesOf(view).ttl / 2)),
    // Here the leader key guards no writes, so a successor need not wait for a predecessor to fence itself.
    lockDelaySeconds: 0,
    behavior: 'delete',
    nodeChecks: sessionChecks,
    serviceChecks: [],
  };
}

/**
 * For a leader key that protects writes. Consul ends a session between once and twice its TTL after the last renewal,
 * and at once when somebody destroys it or its checks fail; the lock delay, as long as the TTL, then keeps the key free
 * until the lease has run out by the leader's own clock. So a leader that has disappeared is replaced after `ttl` at
 * most.
 */
function managedSpec(sessionChecks: readonly string[], ttl: number): Omit<SessionSpec, 'name' | 'node'> {
  const ttlSeconds = managedTtlSeconds(ttl);
  return {
    ttlSeconds,
    lockDelaySeconds: ttlSeconds,
    behavior: 'delete',
    nodeChecks: sessionChecks,
    serviceChecks: [],
  };
}
