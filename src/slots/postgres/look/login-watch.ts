import type { Clock } from '../../../base/clock.ts';
import type { ServerLook } from '../../../domain/server.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { isRefusedLogin } from '../../../postgres/port.ts';

export interface LoginWatch {
  /** Adds `refusesNewLogins`. Never waits for a login. */
  readonly annotate: (look: ServerLook) => ServerLook;
  readonly close: () => Promise<void>;
}

/** A changed password gives no sign. */
const usualPauseMs = 60_000;
/** After a refusal, and after a reload, which may have changed `pg_hba.conf`. */
const shortPauseMs = 2_000;

/**
 * The agent's open session survives a change of `pg_hba.conf` or of its password, but slots and restarts need new ones. So a login is
 * tried now and then. It takes two refusals without a login between them to count, because a new password reaches the server before the agent.
 */
export function watchLogins(clock: Clock, logIn: (signal: AbortSignal) => Promise<Connection>): LoginWatch {
  const closing = new AbortController();
  let last: { readonly atMs: number; readonly configReadAt: number | undefined } | null = null;
  let refusals: readonly string[] = [];
  let running: Promise<void> | null = null;

  const attempt = async (): Promise<void> => {
    try {
      await (await logIn(closing.signal)).close();
      refusals = [];
    } catch (error) {
      // Any other error, such as a timeout, says nothing about the login.
      if (isRefusedLogin(error)) refusals = [...refusals.slice(-1), error.message];
    }
  };

  return {
    annotate: (look) => {
      const now = { atMs: clock.monotonicMs(), configReadAt: look.configReadAtWallMs };
      // The open session may be older than the last reload.
      last ??= { ...now, configReadAt: undefined };
      const isUrgent = refusals.length > 0 || now.configReadAt !== last.configReadAt;
      if (running === null && now.atMs - last.atMs >= (isUrgent ? shortPauseMs : usualPauseMs)) {
        last = now;
        running = attempt().finally(() => (running = null));
      }
      const [, refusal] = refusals;
      return refusal === undefined ? look : { ...look, refusesNewLogins: refusal };
    },
    close: async () => {
      closing.abort();
      await running;
    },
  };
}
