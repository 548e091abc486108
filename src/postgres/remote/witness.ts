import { setTimeout as delay } from 'node:timers/promises';
import { type Connection, connect } from '../connection/client.ts';
import type { WitnessPort } from '../managed-port.ts';
import { identifySystem } from '../sql/identify-system.ts';
import { witnessConnections } from '../sql/witness-connections.ts';
import { connectLocally } from '../conf/own-server.ts';
import type { ManagedServerSettings } from '../managed-settings.ts';
import { replicationRole } from '../conf/upstream-conf.ts';

/** The leader's connection for polling is closed after this time without a poll. */
const idleMs = 1_000;

/** Witnesses log in as standbys do, so they need no further entry in pg_hba.conf. Nothing here reads the data directory. */
export function createWitness(latest: () => ManagedServerSettings): WitnessPort {
  let idle: Connection | null = null;
  let closing: NodeJS.Timeout | undefined;
  return {
    async vouch({ host, port, index, holdMs }, bind, signal) {
      const settings = latest();
      const { address, timeouts } = settings;
      const connection = await connect(
        { host, port, database: address.database },
        replicationRole({ settings }),
        {
          connectTimeoutMs: timeouts.connectMs,
          statementTimeoutMs: timeouts.lookMs,
          replication: 'physical',
          applicationName: nameOf(index),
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
    async connections(index, signal) {
      clearTimeout(closing);
      const connection = idle?.isOpen() === true ? idle : await connectLocally({ settings: latest() }, signal);
      idle = null;
      try {
        return await connection.run(witnessConnections(nameOf(index)), signal);
      } finally {
        idle = connection;
        closing = setTimeout(() => void connection.close(), idleMs).unref();
      }
    },
  };
}

function nameOf(index: number): string {
  return `slotkeeper witness ${index}`;
}
