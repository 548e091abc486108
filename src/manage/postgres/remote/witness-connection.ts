import { setTimeout as delay } from 'node:timers/promises';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import type { WitnessPort } from '../../../postgres/managed-port.ts';
import type { ManagedServerSettings } from '../../../postgres/managed-settings.ts';
import { identifySystem } from '../../../postgres/sql/identify-system.ts';
import { connectLocally } from '../conf/own-server.ts';
import { replicationRole } from '../conf/upstream-conf.ts';
import { witnessConnections } from '../sql/witness-connections.ts';

/** The leader's connection for polling is closed after this time without a poll. */
const idleMs = 1_000;
/** With a session's 36 characters, this stays within the 63 bytes of an application name. */
const namePrefix = 'slotkeeper witness ';

/** Witnesses log in as standbys do, so they need no further entry in pg_hba.conf. Nothing here reads the data directory. */
export function createWitness(latest: () => ManagedServerSettings): WitnessPort {
  let idle: Connection | null = null;
  let closing: NodeJS.Timeout | undefined;
  return {
    async vouch({ host, port, signature, holdMs }, bind, signal) {
      const settings = latest();
      const { address, timeouts } = settings;
      const connection = await connect(
        { host, port, database: address.database },
        replicationRole({ settings }),
        {
          connectTimeoutMs: timeouts.connectMs,
          statementTimeoutMs: timeouts.lookMs,
          replication: 'physical',
          applicationName: namePrefix + signature,
          // Frees the walsender if this host fails while it is connected.
          settings: { tcp_keepalives_idle: '5', tcp_keepalives_interval: '1' },
        },
        signal,
      );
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
