import { oneAtATime } from '../../base/one-at-a-time.ts';
import { isRefusedLogin } from '../port.ts';
import type { Connection } from './client.ts';
import { resetSettings, withoutNewerTimeouts } from './session.ts';
import { givenUp } from './trouble.ts';

/**
 * The session on which the server is polled. It survives a changed password or `pg_hba.conf`, and a lack of free connections, so a
 * promotion borrows it when a new login is refused. Polls continue between the borrower's statements, which must be short and
 * outside a transaction block.
 */
export interface SharedSession {
  /** Offers this connection in place of the previous one. Its owner must use the result. */
  readonly offer: (connection: Connection) => Connection;
  /** A `catch` handler for a login. Throws the error again unless it is a refusal and the session is open. */
  readonly borrow: (error: unknown) => Connection;
}

interface Offered {
  readonly connection: Connection;
  /** For borrowers. An abort ends only the wait, because ending a statement would close the session. */
  readonly run: Connection['run'];
  borrowers: number;
}

const resetMs = 5_000;

export function createSharedSession(): SharedSession {
  let offered: Offered | null = null;
  return {
    offer: (own) => {
      const inTurn = oneAtATime();
      const connection: Connection = { ...own, run: (statement, signal) => inTurn(() => own.run(statement, signal)) };
      const run: Connection['run'] = (statement, signal) =>
        new Promise((resolve, reject) => {
          const giveUp = (): void => reject(givenUp(statement.verb));
          signal.addEventListener('abort', giveUp, { once: true });
          inTurn(() => own.run(statement, signal.aborted ? signal : new AbortController().signal))
            .finally(() => signal.removeEventListener('abort', giveUp))
            .then(resolve, reject);
        });
      offered = { connection, run, borrowers: 0 };
      return connection;
    },
    borrow: (error) => {
      if (!isRefusedLogin(error) || offered?.connection.isOpen() !== true) throw error;
      return lend(offered);
    },
  };
}

function lend(offered: Offered): Connection {
  const { connection } = offered;
  let returned: Promise<void> | null = null;
  const giveBack = async (): Promise<void> => {
    offered.borrowers -= 1;
    if (offered.borrowers > 0) return;
    // A setting of the session would hide the server's own value from the polls.
    const signal = AbortSignal.timeout(resetMs);
    const statements = [resetSettings(), withoutNewerTimeouts()];
    await Promise.all(statements.map((each) => connection.run(each, signal))).catch(() => connection.close());
  };
  offered.borrowers += 1;
  return { ...connection, run: offered.run, close: () => (returned ??= giveBack()) };
}
