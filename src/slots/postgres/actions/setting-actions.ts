import type { Connection } from '../../../postgres/connection/client.ts';
import { databaseOf, withDatabase } from '../../../postgres/connection/conninfo.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { type LocalServer, ServerError } from '../../../postgres/port.ts';
import { alterSystem, reloadConfiguration } from '../../../postgres/sql/alter-system.ts';
import { keepStatementsSecret, upstreamConninfo } from '../../../postgres/sql/upstream-conninfo.ts';
import type { Ask } from './required-version.ts';

export type SettingActions = Pick<LocalServer, 'setFeedback' | 'alterSettings' | 'setUpstreamDatabase'>;

/** Settings are written with ALTER SYSTEM, which refuses to be part of a transaction, and take effect with a reload. */
export function settingActions(ask: Ask, connect: (signal: AbortSignal) => Promise<Connection>): SettingActions {
  return {
    setFeedback: async (mode, signal) => {
      await ask(alterSystem({ name: 'hot_standby_feedback', value: mode === 'reset' ? null : mode }), signal);
      await ask(reloadConfiguration(), signal);
    },
    alterSettings: async (changes, signal) => {
      for (const change of changes) await ask(alterSystem(change), signal);
      await ask(reloadConfiguration(), signal);
    },
    setUpstreamDatabase: async (database, signal) => {
      // A separate connection, because statement logging is switched off on it.
      const connection = await connect(signal);
      try {
        await connection.run(keepStatementsSecret(), signal);
        const conninfo = await connection.run(upstreamConninfo(), signal);
        if (databaseOf(conninfo) !== null) return;
        if (conninfo === '') {
          const state = sqlstate.objectNotInPrerequisiteState;
          throw new ServerError('add dbname to primary_conninfo: it is empty', 'refused', state);
        }
        const value = withDatabase(conninfo, database);
        await connection.run(alterSystem({ name: 'primary_conninfo', value }), signal).catch(withoutValue);
        await connection.run(reloadConfiguration(), signal);
      } finally {
        await connection.close();
      }
    },
  };
}

/** PostgreSQL's message may quote the refused value, which contains a password here. Only the SQLSTATE is safe to show. */
function withoutValue(error: unknown): never {
  const { trouble, sqlstate: state } =
    error instanceof ServerError ? error : { trouble: 'other' as const, sqlstate: null };
  const because = state === null ? 'the connection was lost' : `SQLSTATE ${state}`;
  throw new ServerError(`add dbname to primary_conninfo: ${because}`, trouble, state);
}
