import * as z from 'zod';
import { withTimeout } from '../../base/with-timeout.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { ServerAnswer } from '../../domain/server-evidence.ts';
import { connect } from '../connection/client.ts';
import { oneRow, type Statement } from '../connection/statement.ts';
import { ServerError } from '../port.ts';
import type { Address, Credentials } from '../settings.ts';
import { systemIdentifier } from '../sql/system-identifier.ts';
import { pingOrMute } from './ping.ts';

/** The longest wait for a silent host. It is short, because it delays a promotion. */
const silenceMs = 1_000;
/** The longest wait for a server that replies. The login and the queries need several round trips, and it may be busy or far away. */
const answerMs = 5_000;

/**
 * Asks the server on another host for its role. The login can fail or hang for any reason, also on this side, while the server's
 * open sessions commit. So a ping, which needs no login, shows whether it runs. Rejects only if `stop` is aborted.
 */
export async function askServer(address: Address, credentials: Credentials, stop: AbortSignal): Promise<ServerAnswer> {
  const withoutLogin = askWithPing(address, credentials.user);
  const silence = new AbortController();
  const giveUpIfSilent = async (): Promise<void> => {
    if ((await withoutLogin).kind !== 'error') silence.abort();
  };
  const timer = setTimeout(() => void giveUpIfSilent(), silenceMs);
  try {
    return await askWithLogin(address, credentials, AbortSignal.any([withTimeout(stop, answerMs), silence.signal]));
  } catch (error) {
    stop.throwIfAborted();
    if (error instanceof ServerError && error.sqlstate !== null) return { kind: 'error' };
    return await withoutLogin;
  } finally {
    clearTimeout(timer);
  }
}

async function askWithPing(address: Address, user: string): Promise<ServerAnswer> {
  const reply = await pingOrMute(address, user, silenceMs);
  return { kind: reply === 'none' || reply === 'mute' ? reply : 'error' };
}

async function askWithLogin(address: Address, credentials: Credentials, limit: AbortSignal): Promise<ServerAnswer> {
  const limits = { connectTimeoutMs: answerMs, statementTimeoutMs: answerMs };
  const connection = await connect(address, credentials, limits, limit);
  try {
    const position = await connection.run(standbyPosition(), limit);
    const identifier = await connection.run(systemIdentifier(), limit).catch(() => null);
    if (position === null) return { kind: 'primary', systemIdentifier: identifier };
    return { kind: 'standby', systemIdentifier: identifier, position };
  } finally {
    await connection.close();
  }
}

/** The end of a standby's WAL, replayed or not; null = the server is a primary. */
function standbyPosition(): Statement<Lsn | null> {
  return {
    verb: 'read the position of a standby',
    text: `
SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN
    (GREATEST(pg_catalog.pg_last_wal_receive_lsn(), pg_catalog.pg_last_wal_replay_lsn(), '0/0') - '0/0')::text END AS position`,
    values: [],
    read: (rows) => oneRow(z.object({ position: z.string().transform(BigInt).nullable() }))(rows).position,
  };
}
