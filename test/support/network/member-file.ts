import { addressOf, scope, type Host, type Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import type { Network } from './network.ts';

/** Of every role. Nothing outside the lab can reach its network. */
export const password = 'network-lab';

/**
 * One level deeper than the sandbox searches for postmaster.pid. The process and shared memory ids in that file are valid only
 * inside the host's namespaces.
 */
export function dataDirOf(network: Network, host: Host): string {
  return network.path(host, 'postgres', 'data');
}

/** The agent's configuration, for slotkeeper and for Patroni. */
export function memberFile(lab: Lab, member: Member): Readonly<Record<string, unknown>> {
  const { network, options } = lab;
  const [ca, cert, key] = ['ca.pem', 'host.pem', 'host.key'].map((name) => network.path(member, name));
  const ifSecure = (settings: object): object => (options.secure ? settings : {});
  const login = { password, ...ifSecure({ sslmode: 'verify-ca', sslrootcert: ca }) };
  return {
    scope,
    name: member,
    ...(options.agent === 'slotkeeper' ? { ha: 'manage' } : {}),
    consul: lab.consul.accessFrom(member),
    restapi: {
      listen: '0.0.0.0:8008',
      connect_address: `${member}:8008`,
      ...ifSecure({ cafile: ca, certfile: cert, keyfile: key, authentication: { username: 'operator', password } }),
    },
    // The device would be that of the machine that runs the tests.
    watchdog: { mode: 'off' },
    bootstrap: { dcs: clusterConfig(lab), initdb: ['data-checksums', 'no-sync'] },
    postgresql: {
      listen: '0.0.0.0:5432',
      connect_address: `${addressOf(member)}:5432`,
      data_dir: dataDirOf(network, member),
      bin_dir: lab.binDir,
      pgpass: network.path(member, 'pgpass'),
      basebackup: [{ checkpoint: 'fast' }, 'no-sync'],
      authentication: {
        superuser: { username: 'postgres', ...login },
        replication: { username: 'replicator', ...login },
      },
      pg_hba: ['all', 'replication'].flatMap((database) => [
        `local ${database} all trust`,
        options.secure ? `hostssl ${database} all samenet scram-sha-256` : `host ${database} all samenet trust`,
      ]),
      parameters: {
        unix_socket_directories: network.path(member),
        logging_collector: 'on',
        log_directory: network.logs,
        log_filename: `${member}-postgres.log`,
        ...ifSecure({ ssl: 'on', ssl_cert_file: cert, ssl_key_file: key }),
      },
    },
  };
}

function clusterConfig({ options, archive }: Lab): Readonly<Record<string, unknown>> {
  const slots = options.consumers.map((name) => {
    const plugin = ['stream', 'direct', 'subscription', 'debezium'].includes(name) ? 'pgoutput' : 'test_decoding';
    return [name, { type: 'logical', database: 'postgres', plugin }] as const;
  });
  const archiving = {
    archive_mode: 'on',
    archive_command: `gzip -1 <%p >${archive}/%f.part && mv ${archive}/%f.part ${archive}/%f`,
  };
  return {
    synchronous_mode: options.quorum ? 'quorum' : options.synchronous,
    failsafe_mode: options.failsafe,
    slots: Object.fromEntries(slots),
    postgresql: {
      use_pg_rewind: true,
      parameters: {
        wal_level: 'logical',
        shared_buffers: '32MB',
        fsync: 'off',
        password_encryption: 'scram-sha-256',
        max_wal_senders: 30,
        max_replication_slots: options.maxReplicationSlots,
        max_slot_wal_keep_size: options.maxSlotWalKeepSize,
        ...(options.archiving ? archiving : {}),
      },
      ...(options.archiving
        ? { recovery_conf: { restore_command: `test -f ${archive}/%f && gzip -d <${archive}/%f >%p` } }
        : {}),
    },
    ...options.dcs,
  };
}
