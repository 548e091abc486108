import type { Clock } from '../../base/clock.ts';
import type { LastAdvance } from '../../domain/slot.ts';
import { unless } from '../connection/expected-error.ts';
import { sqlstate } from '../connection/sqlstate.ts';
import { pause } from '../control/pause.ts';
import type { LocalServer } from '../port.ts';

/** Nobody can write meanwhile. The agent completes the catch-up after the promotion. */
const limitMs = 300;
const retryMs = 20;

interface Ports {
  readonly server: Pick<LocalServer, 'advanceLogicalSlot'>;
  readonly clock: Clock;
}

/**
 * Advances copies while `prepare` gets a promotion ready, and waits a little longer for them. Their failures are ignored: a copy
 * that stays behind only repeats changes.
 */
export async function whileAdvancing<T>(
  ports: Ports,
  advances: readonly LastAdvance[],
  prepare: () => Promise<T>,
): Promise<T> {
  if (advances.length === 0) return prepare();
  const late = new AbortController();
  const advancing = Promise.allSettled(advances.map((advance) => untilReached(ports, advance, late.signal)));
  try {
    const prepared = await prepare();
    await Promise.race([advancing, pause(ports.clock, limitMs, late.signal)]);
    return prepared;
  } finally {
    late.abort();
  }
}

/** The agent's own catch-up may hold the slot, or replay may not have reached the target yet. */
async function untilReached({ server, clock }: Ports, advance: LastAdvance, signal: AbortSignal): Promise<void> {
  const { name, database, target } = advance;
  while (!signal.aborted) {
    const now = await server
      .advanceLogicalSlot({ name, database, target, catchUp: 'standby' }, signal)
      .catch(unless(sqlstate.objectInUse, null));
    if (now !== null && now.position >= target) return;
    await pause(clock, retryMs, signal);
  }
}
