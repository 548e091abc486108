import { scope, type Host, type Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import { fullNameOf } from './name-server.ts';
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

export const replicaMethodFile = 'first-backup.sh';

/** The agent's configuration, for slotkeeper and for Patroni. */
export function memberFile(lab: Lab, member: Member): Readonly<Record<string, unknown>> {
  const { network, options } = lab;
  const [ca, cert, key] = ['ca.pem', 'host.pem', 'host.key'].map((name) => network.path(member, name));
  const ifSecure = (settings: object): object => (options.secure ? settings : {});
  const login = { password, ...ifSecure({ sslmode: 'verify-ca', sslrootcert: ca }) };
  const fromBackup = {
    create_replica_methods: ['first_backup', 'basebackup'],
    first_backup: { command: `/bin/sh ${network.path(member, replicaMethodFile)}` },
  };
  return {
    scope,
    name: member,
    ...(options.agent === 'slotkeeper' ? { ha: 'manage' } : {}),
    consul: lab.consul.accessFrom(member),
    restapi: {
      listen: '0.0.0.0:8008',
      connect_address: `${options.byName ? fullNameOf(member) : member}:8008`,
      ...ifSecure({ cafile: ca, certfile: cert, keyfile: key, authentication: { username: 'operator', password } }),
    },
    // The device would be that of the machine that runs the tests.
    watchdog: { mode: 'off' },
    bootstrap: { dcs: clusterConfig(lab), initdb: ['data-checksums', 'no-sync'] },
    postgresql: {
      listen: '0.0.0.0:5432',
      connect_address: `${options.byName ? fullNameOf(member) : network.addressOf(member)}:5432`,
      data_dir: dataDirOf(network, member),
      bin_dir: lab.binDir,
      pgpass: network.path(member, 'pgpass'),
      basebackup: [{ checkpoint: 'fast' }, 'no-sync'],
      ...(options.backup && options.archiving ? fromBackup : {}),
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
        log_filename: `${network.nameOf(member)}-postgres.log`,
        ...ifSecure({ ssl: 'on', ssl_cert_file: cert, ssl_key_file: key }),
      },
    },
  };
}

function clusterConfig({ options, backup }: Lab): Readonly<Record<string, unknown>> {
  const slots = options.consumers.map((name) => {
    const plugin = ['stream', 'direct', 'subscription', 'debezium'].includes(name) ? 'pgoutput' : 'test_decoding';
    return [name, { type: 'logical', database: 'postgres', plugin }] as const;
  });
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
        ...(options.archiving || options.backup ? { archive_mode: 'on', archive_command: backup.archiveCommand } : {}),
      },
      ...(options.archiving ? { recovery_conf: { restore_command: backup.restoreCommand } } : {}),
    },
    ...options.dcs,
  };
}
