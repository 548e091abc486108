import { onceForInputs } from '../../base/once.ts';
import type { LogicalSlotReport } from '../../domain/cluster.ts';
import { type ConsumerLogin, loginKey } from '../../domain/consumer-login.ts';

/** `status` has little room, and consumers usually share a few logins. */
const mostLogins = 64;

/**
 * The distinct logins for `status`, each with one of its slots. A login stays while its consumer is disconnected, also over a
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
    const distinct = new Map<string, ConsumerLogin>();
    for (const login of bySlot.values()) if (!distinct.has(loginKey(login))) distinct.set(loginKey(login), login);
    return [...distinct.values()];
  },
);
