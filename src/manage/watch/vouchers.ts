import type { Clock } from '../../base/clock.ts';
import type { LeaseEvent } from '../../domain/lease.ts';
import type { WitnessPort } from '../../postgres/managed-port.ts';

interface Poll {
  readonly startedAtMs: number;
  /** For each connection, a time at which it had not logged in yet. */
  readonly absentAtMs: ReadonlyMap<string, number>;
  readonly vouched: ReadonlySet<string>;
}

/**
 * Polls the leader's server for vouchers that it has not returned before. A witness binds itself after its login
 * has succeeded. So a voucher counts from the last poll that did not show its connection, however long its packets were delayed.
 */
export function voucherReader(
  witness: Pick<WitnessPort, 'connections'>,
  clock: Pick<Clock, 'monotonicMs'>,
): (signal: AbortSignal) => Promise<readonly LeaseEvent[]> {
  let last: Poll | null = null;
  return async (signal) => {
    const before = last;
    const startedAtMs = clock.monotonicMs();
    const connections = await witness.connections(signal);
    const absentAt = (id: string): number => before?.absentAtMs.get(id) ?? before?.startedAtMs ?? -Infinity;
    const vouchers = connections.filter(({ hasVouched }) => hasVouched);
    const absentAtMs = new Map(connections.map(({ id }) => [id, absentAt(id)]));
    last = { startedAtMs, absentAtMs, vouched: new Set(vouchers.map(({ id }) => id)) };
    return vouchers
      .filter(({ id }) => before?.vouched.has(id) === false)
      .map(({ id, signature }) => ({ kind: 'voucher', signature, fromMs: absentAt(id) }));
  };
}
