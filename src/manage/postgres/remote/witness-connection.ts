import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import type { WitnessConnection } from '../../../domain/lease.ts';
import type { UrlAddress } from '../../../domain/url.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import { isReadOnly } from '../../../postgres/connection/read-only.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import type { WitnessPort } from '../../../postgres/managed-port.ts';
import type { ManagedServerSettings } from '../../../postgres/managed-settings.ts';
import { identifySystem } from '../../../postgres/sql/identify-system.ts';
import { connectLocally } from '../conf/own-server.ts';
import { replicationRole } from '../conf/upstream-conf.ts';

/** The leader's connection for polling is closed after this time without a poll. */
const idleMs = 1_000;
/** With a session's 36 characters, this stays within the 63 bytes of an application name. */
const namePrefix = 'slotkeeper witness ';

/** Witnesses log in as standbys do, so they need no further entry in pg_hba.conf. Nothing here reads the data directory. */
export function createWitness(latest: () => ManagedServerSettings): WitnessPort {
  let idle: Connection | null = null;
  let closing: NodeJS.Timeout | undefined;
  const logIn = ({ host, port }: UrlAddress, applicationName: string, signal: AbortSignal): Promise<Connection> => {
    const settings = latest();
    const { address, timeouts } = settings;
    return connect(
      { host, port, database: address.database },
      replicationRole({ settings }),
      {
        connectTimeoutMs: timeouts.connectMs,
        statementTimeoutMs: timeouts.lookMs,
        replication: 'physical',
        applicationName,
        // Frees the walsender if this host fails while it is connected.
        settings: { tcp_keepalives_idle: '5', tcp_keepalives_interval: '1' },
      },
      signal,
    );
  };
  return {
    async primaryAt(server, signal) {
      const connection = await logIn(server, 'slotkeeper', signal);
      try {
        if (await connection.run(isReadOnly(), signal)) return null;
        return (await connection.run(identifySystem(), signal)).systemIdentifier;
      } finally {
        void connection.close();
      }
    },
    async vouch({ signature, holdMs, ...server }, bind, signal) {
      const connection = await logIn(server, namePrefix + signature, signal);
      try {
        if (!bind()) return;
        await connection.run(identifySystem(), signal);
        await delay(holdMs, undefined, { signal });
      } finally {
        void connection.close();
      }
    },
    async connections(signal) {
      clearTimeout(closing);
      const connection = idle?.isOpen() === true ? idle : await connectLocally({ settings: latest() }, signal);
      idle = null;
      try {
        return await connection.run(witnessConnections(namePrefix), signal);
      } finally {
        idle = connection;
        closing = setTimeout(() => void connection.close(), idleMs).unref();
      }
    },
  };
}

/** The replication connections whose application name is this prefix and a signature. `query` keeps the last command of an idle one. */
function witnessConnections(prefix: string): Statement<readonly WitnessConnection[]> {
  return {
    verb: 'list the witnesses',
    text: `
SELECT a.pid || ' ' || a.backend_start AS id, a.query = 'IDENTIFY_SYSTEM' AS "hasVouched",
       pg_catalog.substr(a.application_name, pg_catalog.length($1::text) + 1) AS signature
FROM pg_catalog.pg_stat_activity AS a
WHERE pg_catalog.strpos(a.application_name, $1::text) = 1 AND a.backend_type = 'walsender'`,
    values: [prefix],
    read: rowsOf(z.object({ id: z.string(), signature: z.string(), hasVouched: z.boolean() })),
  };
}
