import { majorOf, versionText } from '../../../domain/version.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { ServerError } from '../../../postgres/port.ts';
import { serverVersion } from '../../../postgres/sql/server-version.ts';

export type Ask = <Result>(statement: Statement<Result>, signal: AbortSignal) => Promise<Result>;

/**
 * Throws ServerError (0A000) when the server is older than `major`. PostgreSQL itself would only report a syntax error
 * or an unknown function. The server is asked each time, because it may have been replaced by another one.
 */
export async function requireMajor(ask: Ask, major: number, what: string, signal: AbortSignal): Promise<void> {
  const versionNum = await ask(serverVersion(), signal);
  if (majorOf(versionNum) >= major) return;
  const why = `requires PostgreSQL ${major}, but this server is ${versionText(versionNum)}`;
  throw new ServerError(`${what}: ${why}`, 'refused', sqlstate.featureNotSupported);
}
