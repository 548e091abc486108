import type { Clock } from '../../base/clock.ts';
import type { LastAdvance } from '../../domain/slot.ts';
import { pause } from '../control/pause.ts';
import type { LocalServer } from '../port.ts';

/** Nobody can write meanwhile. */
const limitMs = 100;

/**
 * Advances copies while `prepare` gets a promotion ready, and waits a little longer for them. Their failures are ignored: a copy
 * that stays behind only repeats changes.
 */
export async function whileAdvancing<T>(
  { server, clock }: { readonly server: Pick<LocalServer, 'advanceLogicalSlot'>; readonly clock: Clock },
  advances: readonly LastAdvance[],
  prepare: () => Promise<T>,
): Promise<T> {
  if (advances.length === 0) return prepare();
  const late = new AbortController();
  const advancing = Promise.allSettled(advances.map((advance) => server.advanceLogicalSlot(advance, late.signal)));
  try {
    const prepared = await prepare();
    await Promise.race([advancing, pause(clock, limitMs, late.signal)]);
    return prepared;
  } finally {
    late.abort();
  }
}
