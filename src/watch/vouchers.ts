import type { Clock } from '../base/clock.ts';
import type { LeaseEvent } from '../domain/lease.ts';
import type { WitnessPort } from '../postgres/managed-port.ts';

interface Poll {
  readonly index: number;
  readonly startedAtMs: number;
  /** For each connection, a time at which it had not logged in yet. */
  readonly absentAtMs: ReadonlyMap<string, number>;
}

/**
 * Polls the leader's server for a voucher that is newer than the last one; null = none. A witness binds itself after its login
 * has succeeded. So a voucher counts from the last poll that did not show its connection, however long its packets were delayed.
 */
export function voucherReader(
  witness: Pick<WitnessPort, 'connections'>,
  clock: Pick<Clock, 'monotonicMs'>,
): (index: number, signal: AbortSignal) => Promise<LeaseEvent | null> {
  let last: Poll | null = null;
  let newestMs = -Infinity;
  return async (index, signal) => {
    const before = last?.index === index ? last : null;
    const startedAtMs = clock.monotonicMs();
    const connections = await witness.connections(index, signal);
    const absentAt = (id: string): number => before?.absentAtMs.get(id) ?? before?.startedAtMs ?? -Infinity;
    last = { index, startedAtMs, absentAtMs: new Map(connections.map(({ id }) => [id, absentAt(id)])) };
    const fromMs = Math.max(...connections.filter(({ hasVouched }) => hasVouched).map(({ id }) => absentAt(id)));
    if (fromMs <= newestMs) return null;
    newestMs = fromMs;
    return { kind: 'voucher', index, fromMs };
  };
}
