// The local server in the default mode, as the context that the code of `ha: manage` needs for rewinding and copying.

import { basename, dirname, join } from 'node:path';
import { systemClock, timeoutsOf } from '../../agent/ports.ts';
import { oneAtATime } from '../../base/one-at-a-time.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { plainBootstrap } from '../../config/sections/bootstrap.ts';
import { hostLayoutOf } from '../../manage/postgres/conf/layout.ts';
import { localAddress } from '../../postgres/connection/local-address.ts';
import { debianClusterIn } from '../../postgres/control/debian-cluster.ts';
import { isInstalled } from '../../postgres/control/installed.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { lastStartOn } from '../../postgres/files/last-start.ts';
import { placeOf, withSideFiles } from '../../postgres/files/place.ts';
import { serverUserOf } from '../../postgres/files/server-user.ts';
import type { ManagedServerSettings } from '../../postgres/managed-settings.ts';
import { UsageError } from '../failure.ts';

/** Changes nothing. Throws unless this process may work on the data directory. */
export async function hostServer(config: AgentConfig): Promise<ManagedContext> {
  const { dataDir, binDir, credentials, replicationCredentials } = config.postgresql;
  const user = await serverUserOf(dataDir, null);
  const last = await lastStartOn(dataDir).catch((cause: unknown) => {
    throw new UsageError(`${dataDir} is not readable; run this command as root or as the server's user`, { cause });
  });
  const usual = await withSideFiles(placeOf({ dataDir, configDir: null, pgpass: null }), user);
  const place = { ...usual, ...(await hostLayoutOf(usual, user)) };
  const settings: ManagedServerSettings = {
    scope: config.scope,
    member: config.name,
    address: localAddress(config.postgresql),
    dataDir,
    configDir: null,
    binDir: binDir ?? usualBinDir(last?.program ?? null, place.configDir),
    binNames: {},
    user: null,
    credentials,
    replication: replicationCredentials,
    rewind: null,
    pgpass: null,
    customConf: null,
    recoveryConf: {},
    bootstrap: plainBootstrap,
    replicaMethods: [{ kind: 'basebackup', options: [] }],
    remoteMethods: [],
    prePromote: null,
    beforeStop: null,
    timeouts: timeoutsOf(config),
    clock: systemClock,
  };
  return { settings, place, user, alone: oneAtATime(), isUnmanaged: true };
}

/** Debian keeps most of PostgreSQL's programs off the PATH. Null = only the PATH is left. */
function usualBinDir(lastProgram: string | null, configDir: string): string | null {
  const major = debianClusterIn(configDir)?.major;
  const folders = [
    ...(lastProgram === null || basename(lastProgram) === lastProgram ? [] : [dirname(lastProgram)]),
    ...(major === undefined ? [] : [join('/usr/lib/postgresql', major, 'bin')]),
  ];
  return folders.find((folder) => isInstalled('pg_controldata', [folder])) ?? null;
}
