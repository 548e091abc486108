import { prepareAddress } from '../../names/lookup.ts';
import type { ConsulAccess, LifelineOrder } from './message.ts';
import { releaseKey } from './release.ts';

const retryMs = 500;

export interface KeyReturn {
  /** Releases the keys of a stopped server: first the leader key of that term, then the member key. Repeated until Consul answers. */
  giveBack(held: { readonly term: number; readonly session: string }): void;
  isDone(): boolean;
  stop(): void;
}

/**
 * Releases the leader key, so that others need not wait for the session's end. Releases the member key, so that the
 * candidates in the following leader race do not wait for this member. Neither causes a lock delay. Failures are not
 * reported: usually Consul is unreachable, which is reported elsewhere, and the keys end with their session.
 */
export function keyReturn(order: LifelineOrder, consulNow: () => ConsulAccess): KeyReturn {
  if (order.consul.socketPath === undefined) prepareAddress(order.consul.host, 'removal');
  let timer: NodeJS.Timeout | undefined;
  let isDone = true;
  const tryOnce = async (held: { readonly term: number; readonly session: string }): Promise<void> => {
    try {
      const { session, term } = held;
      // Only the key of that term: the agent may still be alive, and lead again with the same session.
      await releaseKey(consulNow(), { key: order.leaderKey, session, index: term, also: order.withRelease ?? [] });
      await releaseKey(consulNow(), { key: order.memberKey, session, index: null });
      isDone = true;
    } catch {
      if (!isDone) timer = setTimeout(() => void tryOnce(held), retryMs);
    }
  };
  return {
    giveBack(held) {
      clearTimeout(timer);
      isDone = false;
      void tryOnce(held);
    },
    isDone: () => isDone,
    stop() {
      isDone = true;
      clearTimeout(timer);
    },
  };
}
