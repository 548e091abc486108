import { asyncScheduler, NEVER } from 'rxjs';
import type { Clock } from '../base/clock.ts';
import { effectiveCommands } from '../cluster/commands.ts';
import type { AgentConfig } from '../config/agent.ts';
import { decodeDynamicConfig, decodeEstablishedConfig } from '../config/dynamic.ts';
import { type RoleName, roleOf, settingsPrefix } from '../config/roles.ts';
import { plainBootstrap } from '../config/sections/bootstrap.ts';
import { type ConsulClient, createConsulClient } from '../consul/client.ts';
import { memberKey, scopeKeys } from '../consul/keys.ts';
import { releasedRecord } from '../consul/lease-writes.ts';
import { sessionNodeNames } from '../consul/policy.ts';
import type { ConsulSecrets } from '../consul/request.ts';
import { combined, type Credential } from '../credentials/credential.ts';
import type { LeadConfig } from '../domain/config.ts';
import { formerServiceName } from '../domain/former-names.ts';
import { serviceName } from '../domain/service.ts';
import { dismissHolder, holdData, otherHolder, refuseSharedDataUnlessHung } from '../manage/lifeline/data-holder.ts';
import { createLifeline, type LifelineProcess } from '../manage/lifeline/lifeline.ts';
import { machineMs, type NoticeFacts } from '../manage/lifeline/message.ts';
import { watchdogObstacle } from '../manage/lifeline/watchdog.ts';
import { refuseOtherServer, refuseWithoutPrograms } from '../manage/postgres/conf/own-server.ts';
import { createManagedServer } from '../manage/postgres/managed-server.ts';
import { createPeers } from '../peer/client.ts';
import { localAddress } from '../postgres/connection/local-address.ts';
import { keepLogin } from '../postgres/connection/login.ts';
import { createSharedSession } from '../postgres/connection/shared-session.ts';
import { setDebianStart } from '../postgres/control/debian-cluster.ts';
import { whyUnrestartable } from '../postgres/control/unrestartable.ts';
import { type ServerUser, serverUserOf } from '../postgres/files/server-user.ts';
import type { ManagedServer } from '../postgres/managed-port.ts';
import type { ManagedServerSettings } from '../postgres/managed-settings.ts';
import type { EvidencePort } from '../postgres/monitor-port.ts';
import { askServer } from '../postgres/monitor/ask-server.ts';
import { readStoppedData } from '../postgres/monitor/stopped-data.ts';
import {
  type Credentials,
  defaultTimeouts,
  type LocalServerSettings,
  type Login,
  type ServerTimeouts,
} from '../postgres/settings.ts';
import { createLocalServer } from '../slots/postgres/local-server.ts';
import type { AgentPorts, AgentSettings } from './agent-ports.ts';

/** The machine's own clock. */
export const systemClock: Clock = {
  monotonicMs: machineMs,
  wallMs: () => Date.now(),
  scheduler: {
    now: machineMs,
    schedule: asyncScheduler.schedule.bind(asyncScheduler),
  },
};

/** The limit for requests to Consul, except blocking queries. */
const consulTimeoutMs = 10_000;

export interface RealPorts extends AgentPorts {
  readonly consul: ConsulClient;
  readonly evidence: EvidencePort;
  /** The credentials of the database roles and for other members. Those for Consul are in `consul`. */
  readonly credential: Credential;
  /** The agent's own role, with the secrets in use. */
  readonly superuser: () => Credentials;
}

/**
 * The real Consul and the real server of the configuration. Connections open at first use. `latest`: the present configuration,
 * read at each use because a reload can change parts of it (`config/reload.ts`). `slotNotes`: see LocalServerSettings; only the
 * running agent passes it. `cluster`: the last known cluster configuration, for its commands.
 */
export function openPorts(
  config: AgentConfig,
  latest: () => AgentConfig = () => config,
  slotNotes: LocalServerSettings['slotNotes'] = null,
  cluster: () => LeadConfig | null = () => null,
): RealPorts {
  const { postgresql } = config;
  const managedSettings = managedServerSettings(config);
  const loginOf = (name: RoleName): Login & Credential =>
    keepLogin(
      () => roleOf(latest(), name),
      () => settingsPrefix(latest(), name),
    );
  const logins = { superuser: loginOf('superuser'), replication: loginOf('replication'), rewind: loginOf('rewind') };
  const superuser = (): Credentials => ({ ...latest().postgresql.credentials, login: logins.superuser });
  const withLogin = (name: RoleName, role: Credentials | null): Credentials | null =>
    role === null ? null : { ...role, login: logins[name] };
  const withLogins = (settings: ManagedServerSettings): ManagedServerSettings => ({
    ...settings,
    credentials: superuser(),
    replication: withLogin('replication', settings.replication),
    rewind: withLogin('rewind', settings.rewind),
  });
  const session = createSharedSession();
  const { managed } = config;
  const peers = managed === null ? null : createPeers(() => (latest().managed ?? managed).peers);
  return {
    credential: combined([...Object.values(logins), ...(peers === null ? [] : [peers])]),
    superuser,
    consul: createConsulClient(
      { ...config.consul, requestTimeoutMs: consulTimeoutMs, serviceFallbacks: serviceFallbacks(config.scope) },
      () => latest().consul,
    ),
    server: createLocalServer(
      {
        member: config.name,
        address: localAddress(postgresql),
        replicationAddress: localAddress({
          ...postgresql,
          address: postgresql.replicationAddress ?? postgresql.address,
        }),
        get credentials() {
          return superuser();
        },
        get replicationCredentials() {
          return withLogin('replication', latest().postgresql.replicationCredentials);
        },
        dataDir: postgresql.dataDir,
        control: postgresql.control,
        isManaged: config.managed !== null,
        isBesidePatroni: config.ha === 'beside',
        connectionLimit: postgresql.connectionLimit,
        timeouts: timeoutsOf(config),
        clock: systemClock,
        slotNotes,
      },
      session,
    ),
    managed:
      managedSettings === null
        ? null
        : onOwnData(
            postgresql.dataDir,
            config.name,
            createManagedServer(
              managedSettings,
              () => withLogins(managedServerSettings(latest(), cluster()) ?? managedSettings),
              session,
            ),
          ),
    evidence: {
      askServer: (address, signal) =>
        askServer({ ...address, database: postgresql.address.database }, superuser(), signal),
      stoppedData: () => readStoppedData(postgresql.dataDir),
    },
    lifeline: null,
    peers,
    requests$: NEVER,
    reloads$: NEVER,
    clock: systemClock,
    random: Math.random,
  };
}

/** A policy that was written by hand is likely to name the scope as it is: `pg_main` instead of `pg-main`. */
function serviceFallbacks(scope: string): ReadonlyMap<string, string> {
  return new Map([scope, `${scope}-slots`].map((service) => [serviceName(service), service]));
}

/** A server that another live agent manages is never stopped by this one, whatever the keys under its name say. */
export function onOwnData(dataDir: string, member: string, managed: ManagedServer): ManagedServer {
  // The file that names this agent may be inside the data directory, where it is lost with the data. If another agent
  // holds the directory by now, the next stop reports that.
  const holdAgain = (): Promise<void> => holdData(dataDir, member).catch(() => undefined);
  return {
    ...managed,
    bootstrap: (...request) => managed.bootstrap(...request).finally(holdAgain),
    clone: (...request) => managed.clone(...request).finally(holdAgain),
    restore: (...request) => managed.restore(...request).finally(holdAgain),
    rewind: (...request) => managed.rewind(...request).finally(holdAgain),
    stop: async (...request) => {
      await refuseSharedDataUnlessHung(dataDir);
      await managed.stop(...request);
    },
  };
}

/** Locks the data directory of a managed server for this agent. Throws SharedDataError when another agent holds it. */
export async function holdManagedData({ name, managed, postgresql }: AgentConfig): Promise<void> {
  if (managed !== null) await holdData(postgresql.dataDir, name);
}

/** Leaves the start of a managed server to its agent, where the system would start it at boot. Resolves to what was changed. */
export function setStartAtBoot({ ha, postgresql }: AgentConfig): Promise<readonly string[]> {
  return setDebianStart(postgresql.dataDir, ha);
}

/** The member whose running agent manages the configured data directory; null = none. */
export async function managingMember({ postgresql }: AgentConfig): Promise<string | null> {
  return (await otherHolder(postgresql.dataDir))?.member ?? null;
}

/** Throws when the lease requires a watchdog that this agent could not use. Does not open the device. */
export async function expectWatchdog({ managed }: AgentConfig): Promise<void> {
  if (managed?.watchdog.mode !== 'required') return;
  const obstacle = await watchdogObstacle(managed.watchdog.device, Infinity);
  if (obstacle !== null) throw new Error(obstacle);
}

/** Makes the running agent of this member exit. Its lease is not renewed from then on, so `checkReplacement` comes first. */
export function dismissPredecessor({ name, postgresql }: AgentConfig, stop: AbortSignal): Promise<void> {
  return dismissHolder(postgresql.dataDir, name, stop);
}

/** Throws when this agent could not manage its server: it is not the one at the configured address, or has no programs. */
export async function expectOwnServer(config: AgentConfig): Promise<void> {
  const settings = managedServerSettings(config);
  if (settings === null) return;
  await refuseOtherServer(settings);
  await refuseWithoutPrograms(settings);
}

/** Why this agent could not restart its server for a file copy of slots; null = no obstacle is known. */
export function whyNoRestarts({ postgresql: { dataDir, control } }: AgentConfig): Promise<string | null> {
  return whyUnrestartable(dataDir, control, 'unknown');
}

/**
 * Who runs callbacks; null = the agent's own user. Those of the cluster configuration run as the server's user, so that write access
 * to Consul does not become root access to the host.
 */
export async function callbackUser({ managed, postgresql }: AgentConfig): Promise<ServerUser> {
  if (managed === null || managed.postgresql.commands.callbacks !== undefined) return null;
  return serverUserOf(postgresql.dataDir, managed.postgresql.user);
}

export function timeoutsOf({ postgresql }: AgentConfig): ServerTimeouts {
  const controlMs = postgresql.pgCtlTimeoutSeconds * 1_000;
  return { ...defaultTimeouts, stopMs: controlMs, startMs: controlMs };
}

/** Starts the lifeline of a managed server; null = slotkeeper does not manage it. */
export function openLifeline(
  config: AgentConfig,
  inUse: ConsulSecrets,
  report: (text: string, facts?: NoticeFacts) => void,
): LifelineProcess | null {
  const { managed, consul, postgresql } = config;
  if (managed === null) return null;
  const keys = scopeKeys(config.namespace, config.scope);
  return createLifeline({
    dataDir: postgresql.dataDir,
    leaderKey: keys.leader,
    withRelease: [releasedRecord(keys)],
    memberKey: memberKey(keys, config.name),
    consul: { ...consul, inUse },
    fastFailover: consul.fastFailover,
    watchdog: managed.watchdog,
    clock: systemClock,
    report,
  });
}

/**
 * The settings for managing the server; null = slotkeeper does not manage it. Without `cluster` they have only the file's commands,
 * which is not enough for a promotion or a copy. The plan starts neither while the cluster configuration is unknown.
 */
export function managedServerSettings(
  config: AgentConfig,
  cluster: LeadConfig | null = null,
): ManagedServerSettings | null {
  if (config.managed === null) return null;
  const { scope, name, postgresql, managed } = config;
  const { dataDir, credentials, replicationCredentials } = postgresql;
  const { configDir, binNames, user, pgpass, rewind, customConf, recoveryConf } = managed.postgresql;
  const { replicaMethods, remoteMethods, prePromote, beforeStop } =
    cluster === null ? managed.postgresql : effectiveCommands(managed.postgresql.commands, cluster);
  return {
    scope,
    member: name,
    address: localAddress(postgresql),
    connectAddress: postgresql.connectAddress,
    dataDir,
    configDir,
    binDir: postgresql.binDir,
    binNames,
    user,
    credentials,
    replication: replicationCredentials,
    rewind: rewind === null ? null : { ...rewind, passfile: credentials.passfile },
    pgpass,
    customConf,
    recoveryConf,
    bootstrap: managed.bootstrap?.settings ?? plainBootstrap,
    replicaMethods,
    remoteMethods,
    prePromote,
    beforeStop,
    timeouts: timeoutsOf(config),
    clock: systemClock,
  };
}

/** What the plan needs to know about a managed server; null = slotkeeper does not manage it. */
export function managedSelf({ namespace, scope, postgresql, managed }: AgentConfig): AgentSettings['self']['managed'] {
  if (managed === null) return null;
  const { parameters, hba, ident, byRole, useSlots, usePgRewind } = managed.postgresql;
  const { removeDataOnRewindFailure, removeDataOnDivergedTimelines } = managed.postgresql;
  return {
    home: scopeKeys(namespace, scope).prefix.replace(/\/$/, ''),
    listen: postgresql.listen.hosts.join(','),
    port: postgresql.listen.port,
    parameters,
    hba,
    ident,
    ...(byRole === undefined ? {} : { byRole }),
    useSlots,
    usePgRewind,
    removeDataOnRewindFailure,
    removeDataOnDivergedTimelines,
    canBootstrap: managed.bootstrap !== null,
    commands: managed.postgresql.commands,
    bootstrapDcs: managed.bootstrap?.dcs ?? null,
    bootstrapConfig:
      managed.bootstrap?.dcs == null ? null : decodeEstablishedConfig(managed.bootstrap.dcs, 'manage').config,
  };
}

/** The part of the configuration that the loop needs. */
export function agentSettings(config: AgentConfig, agentVersion: string): AgentSettings {
  const { consul, postgresql, restapi } = config;
  const slotsService = `${config.scope}-slots`;
  // Patroni's own service already uses the scope's name and this id.
  const service = config.ha === 'beside' ? slotsService : config.scope;
  return {
    self: {
      scope: config.scope,
      prefix: scopeKeys(config.namespace, config.scope).prefix,
      name: config.name,
      connUrl: postgresql.connUrl,
      ...(postgresql.proxyUrl === undefined ? {} : { proxyUrl: postgresql.proxyUrl }),
      apiUrl: restapi.apiUrl,
      site: config.site,
      tags: config.tags,
      agentVersion,
      registerService: consul.registerService,
      ha: config.ha === 'manage' ? 'manage' : 'observe',
      managed: managedSelf(config),
    },
    keys: scopeKeys(config.namespace, config.scope, config.ha === 'beside' ? 'beside_patroni' : 'own'),
    service: {
      id: `${service}/${config.name}`,
      name: serviceName(service),
      formerName: formerServiceName(service),
      monitoring:
        config.ha === 'beside'
          ? null
          : {
              id: `${slotsService}/${config.name}`,
              name: serviceName(slotsService),
              formerName: formerServiceName(slotsService),
            },
      tags: consul.serviceTags,
      address: postgresql.connectAddress.host,
      port: postgresql.connectAddress.port,
      restUrl: new URL('/', restapi.apiUrl).href.replace(/\/$/, ''),
      checkIntervalSeconds: consul.serviceCheckIntervalSeconds,
      ...(consul.serviceMaxLagBytes === undefined ? {} : { maxLagBytes: consul.serviceMaxLagBytes }),
      hasSlotsStatus: consul.serviceSlotsStatus === true,
      checksOwnSlots: consul.checksOwnSlots === true,
      tlsSkipVerify: true,
      tlsServerName: consul.serviceCheckTlsServerName,
    },
    decodeConfig: (raw, lastGood) => decodeDynamicConfig(raw, config.ha, lastGood),
    sessionChecks: consul.checks,
    // A session can only use checks of its own node.
    sessionNode:
      consul.checks.length > 0
        ? null
        : {
            ...sessionNodeNames(config.scope, config.name),
            address: postgresql.connectAddress.host,
          },
  };
}

export { serviceName };
