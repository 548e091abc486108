import { join } from 'node:path';
import { emptyFolder, writeOwned } from '../sandbox/base-backup.ts';
import type { MemberSpec } from '../sandbox/cluster.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { runAsServer } from '../sandbox/server-user.ts';
import type { ClusterUnderTest } from './cluster.ts';

export const nodes: readonly MemberSpec[] = [
  { name: 'node1', upstream: null },
  { name: 'node2', upstream: 'node1' },
  { name: 'node3', upstream: 'node1' },
];

/** PostgreSQL's defaults for what the sandbox sets in favor of a failover. */
export const initdbDefaults = {
  wal_log_hints: false,
  wal_keep_size: 0,
  max_wal_senders: 10,
  max_replication_slots: 10,
};

export const replicationPassword = 'secret of repl';

/** Runs a script as the server's user, with its programs on the PATH and its data directory in PGDATA. */
export function inShellOf(server: PostgresServer, script: string): Promise<void> {
  const environment = `export PATH='${server.binDir}':/usr/bin:/bin PGDATA='${server.dataDir}' TMPDIR='${server.home}'`;
  return runAsServer('/bin/sh', ['-ec', `${environment}\n${script}`], server.home);
}

/**
 * Makes the standbys again with `pg_basebackup`, as a DBA would: a replication role with a password, slot names of their own, and
 * logins that are set up for the present primary only. Resolves to the password file.
 */
export async function makeByHand(cluster: ClusterUnderTest): Promise<string> {
  const primary = cluster.member('node1').server;
  const passfile = join(primary.home, 'pgpass');
  const ordinary = 'host all postgres 127.0.0.1/32 trust\n';
  await primary.query(
    `set password_encryption = 'scram-sha-256'; create role repl login replication password '${replicationPassword}'`,
  );
  await writeOwned(passfile, `127.0.0.1:${primary.port}:replication:repl:${replicationPassword}\n`);
  await writeOwned(
    join(primary.dataDir, 'pg_hba.conf'),
    `${ordinary}host replication repl 127.0.0.1/32 scram-sha-256\n`,
  );
  await primary.query('select pg_reload_conf()');
  for (const [name, slot] of [
    ['node2', 'standby_a'],
    ['node3', 'standby_b'],
  ] as const) {
    const { server } = cluster.member(name);
    await server.stop();
    await emptyFolder(server.dataDir);
    const source = `host=127.0.0.1 port=${primary.port} user=repl passfile=${passfile}`;
    await inShellOf(server, `pg_basebackup -D "$PGDATA" -d '${source}' -R -C -S ${slot} --checkpoint=fast --no-sync`);
    await primary.query('select pg_drop_replication_slot($1)', [name]);
    await server.writeConfig();
    await writeOwned(join(server.dataDir, 'pg_hba.conf'), ordinary);
    await server.start();
  }
  return passfile;
}
