import { onceForInputs } from '../../base/once.ts';
import type { LogicalSlotReport } from '../../domain/cluster.ts';
import { type ConsumerLogin, distinctLogins } from '../../domain/consumer-login.ts';

/** `status` has little room, and consumers usually share a few logins. */
const mostLogins = 64;
/** A login whose consumers are disconnected is forgotten when all of its listed slots are gone. */
const slotsPerLogin = 4;

/**
 * The logins for `status`, each with a few of its slots. A login stays while its consumer is disconnected, also over a
 * failover, until the slot is gone or its consumer connects in another way.
 */
export function loginsToPublish(
  published: readonly ConsumerLogin[] | undefined,
  connected: readonly ConsumerLogin[] | undefined,
  slots: ReadonlyMap<string, LogicalSlotReport>,
): readonly ConsumerLogin[] {
  return merged(published, connected)
    .filter(({ slot }) => slots.has(slot))
    .slice(0, mostLogins);
}

const merged = onceForInputs(
  (published: readonly ConsumerLogin[] = [], connected: readonly ConsumerLogin[] = []): readonly ConsumerLogin[] => {
    const bySlot = new Map([...published, ...connected].map((login) => [login.slot, login]));
    return distinctLogins([...bySlot.values()], slotsPerLogin);
  },
);
