import type { Ha, Tags } from '../domain/config.ts';
import type { Problem } from '../domain/problem.ts';
import { namesCluster, readDocument } from './document.ts';
import type { Environment, GivenSetting } from './environment.ts';
import { withExcuses } from './excuses.ts';
import {
  type About,
  anything,
  child,
  choice,
  described,
  type Field,
  isAbsent,
  isMap,
  object,
  optional,
  ownValue,
  refuse,
  required,
  setting,
  unsupported,
  unused,
  valueAt,
  wrong,
} from './field.ts';
import { namespace, scopeName, segment } from './names.ts';
import { besidePatroni, bootstrapNote, patroniHints, type PatroniHints } from './patroni-file.ts';
import { type BootstrapConfig, bootstrapSection } from './sections/bootstrap.ts';
import { type ConsulConfig, consulSection } from './sections/consul.ts';
import { ctlSection, peerAccess, type RestAccess } from './sections/ctl.ts';
import { type LogConfig, logSection } from './sections/log.ts';
import { managedPostgres, type ManagedPostgresConfig, managedSettings } from './sections/managed-postgresql.ts';
import { managedPostgresSection, type PostgresConfig, postgresSection } from './sections/postgresql.ts';
import { clusterMethodNames, replicaMethodNames, replicaMethodSetting } from './sections/replica-methods.ts';
import { type RestConfig, restSection } from './sections/restapi.ts';
import { tagsSection } from './sections/tags.ts';
import { type WatchdogConfig, watchdogSection } from './sections/watchdog.ts';
import { withBootstrapSocket } from './socket-directory.ts';
import { readSources, type Source } from './source.ts';

/** Everything that an agent is started with: its YAML file under Patroni's names, with the environment over it. */
export interface AgentConfig {
  readonly scope: string;
  /** Without slashes around it; the keys are below `<namespace>/<scope>/`. */
  readonly namespace: string;
  readonly name: string;
  readonly site: string | null;
  readonly ha: Ha;
  readonly consul: ConsulConfig;
  readonly restapi: RestConfig;
  readonly postgresql: PostgresConfig;
  readonly tags: Tags;
  readonly log: LogConfig;
  /** The settings that take effect only with `ha: manage`; null = `ha: observe`. */
  readonly managed: ManagedConfig | null;
  readonly patroni: PatroniHints;
  /** Settings in the file that slotkeeper does not use; logged at the start, and when a reload changes them. */
  readonly unused: readonly string[];
  /** What else is logged once, at the start. */
  readonly notes: readonly string[];
}

/** How slotkeeper creates, runs and fences the server that it manages. */
export interface ManagedConfig {
  readonly postgresql: ManagedPostgresConfig;
  /** Null = this agent never bootstraps a cluster. */
  readonly bootstrap: BootstrapConfig | null;
  readonly watchdog: WatchdogConfig;
  /** How the other members' REST interfaces are asked (`failsafe_mode`). */
  readonly peers: RestAccess;
}

/** `isEmpty`: nothing is set at all, as in the file that a package brings along. */
export type LoadedConfig =
  { readonly config: AgentConfig } | { readonly problems: readonly Problem[]; readonly isEmpty?: boolean };

/**
 * Reads the agent's configuration file or directory. Every mistake in it is listed; a file that cannot be read is one. `given`: the
 * settings of the command line. They override the environment, which overrides the file.
 */
export async function loadAgentConfig(
  path: string,
  env: Environment,
  given: readonly GivenSetting[] = [],
): Promise<LoadedConfig> {
  const sources = await readSources(path);
  if (!('problems' in sources)) return decodeSources(sources, env, given);
  if (!sources.isMissing || !namesCluster(env)) return { problems: sources.problems };
  const loaded = decodeSources([], env, given);
  if ('problems' in loaded) return { problems: [...sources.problems, ...loaded.problems] };
  const note = `${path} does not exist, so the configuration comes from the environment`;
  return { config: { ...loaded.config, notes: [note, ...loaded.config.notes] } };
}

/** Reads the text of an agent's configuration file. */
export function decodeAgentConfig(text: string, env: Environment, given: readonly GivenSetting[] = []): LoadedConfig {
  return decodeSources([{ name: null, text }], env, given);
}

function decodeSources(sources: readonly Source[], env: Environment, given: readonly GivenSetting[]): LoadedConfig {
  const document = readDocument(sources, env, given);
  if ('problems' in document) return document;
  const { read, problems, notes, unused } = document.decode(agentFile);
  if (read === wrong) return { problems, isEmpty: document.isEmpty };
  const mayMeanManage = read.patroni.ha === null && read.patroni.hasBootstrap;
  return { config: { ...read, unused, notes: mayMeanManage ? [bootstrapNote, ...notes] : notes } };
}

type AgentFile = Omit<AgentConfig, 'unused' | 'notes'>;
type Sections = Omit<AgentFile, 'patroni'>;

/** Reads a file in the way that its `ha` requires. */
const fileInMode: Field<AgentFile> = (file, place) => {
  const asked = isMap(file) ? ownValue(file, 'ha') : null;
  const mode = ha(asked, child(place, 'ha'));
  const read = asked === 'manage' ? managedFile(file, place) : observedFile(file, place);
  if (mode === wrong || read === wrong) return wrong;
  const patroni = patroniHints(file, isAbsent(asked) ? null : mode, read.restapi);
  const config = { ...read, postgresql: withBootstrapSocket(read.postgresql, file), patroni };
  return mode === 'beside' ? besidePatroni(config) : config;
};

const ha: Field<Ha> = optional(choice('observe', 'manage', 'beside'), 'observe');

const consul: Field<ConsulConfig> = described((value, place) => {
  if (value !== undefined) return consulSection(value ?? {}, place);
  return refuse(place, 'missing', value, 'a section, e.g. consul: {host: "127.0.0.1:8500"}');
}, consulSection.about ?? {});
const anotherStore = unsupported('slotkeeper supports only Consul');

const name: About = { allowed: '1 to 128 characters, without slashes', fallback: required };

const common = {
  scope: setting('the name of the cluster', scopeName('the name of the cluster'), {
    ...name,
    allowed: '1 to 128 characters',
  }),
  namespace: setting(
    'the key prefix in Consul: keys are stored under `<namespace>/<scope>/`',
    optional(namespace, 'service'),
    {
      allowed: 'names separated by slashes',
    },
  ),
  name: setting('the name of this member', segment('the name of this member'), name),
  site: setting(
    "the location of this host, e.g. a datacenter; elections prefer the leader's site, and clones prefer a source at the same site",
    optional(segment('the name of a site'), null),
    { allowed: '1 to 128 characters, without slashes', fallback: null },
  ),
  ha: setting(
    '`manage`: slotkeeper elects and promotes the leader, and configures standbys; `observe`: another tool does; `beside`: Patroni does, in the same scope',
    anything,
    { allowed: 'one of observe, manage, beside', fallback: '`observe`, or `beside` if Patroni manages the cluster' },
  ),
  consul,
  restapi: restSection,
  tags: tagsSection,
  log: logSection,
  failover_slots: unsupported('this belongs in the cluster configuration; use slotkeeper edit-config'),
  etcd: anotherStore,
  etcd3: anotherStore,
  zookeeper: anotherStore,
  exhibitor: anotherStore,
  raft: anotherStore,
  kubernetes: anotherStore,
  citus: unsupported('slotkeeper does not support Citus'),
};

const observed = object(
  {
    ...common,
    postgresql: postgresSection,
    bootstrap: unused,
    watchdog: unused,
  },
  'tell',
);

/** The settings of an agent's file, for people who write one. */
export const fileSettings: About = { shape: { ...observed.about?.shape, ctl: ctlSection } };

/** The settings that take effect only if slotkeeper manages the server. */
export const managedFileSettings: About = {
  shape: {
    bootstrap: setting(
      'how to create a new cluster; without this section, the agent never creates one',
      bootstrapSection,
      { allowed: 'an object', fallback: null },
    ),
    postgresql: described(managedSettings, {
      shape: { ...managedSettings.about?.shape, create_replica_methods: replicaMethodSetting },
    }),
    watchdog: watchdogSection,
  },
};

/** An agent's whole file. */
export const agentFile: Field<AgentFile> = withExcuses(fileInMode, [fileSettings, managedFileSettings]);

/** The file of an agent that only observes. */
const observedFile: Field<Sections> = (file, place) => {
  const read = observed(file, place);
  if (read === wrong) return wrong;
  const { scope, namespace, name, site, consul, restapi, postgresql, tags, log } = read;
  return { scope, namespace, name, site, ha: 'observe', consul, restapi, postgresql, tags, log, managed: null };
};

/** Reads the section twice: for the settings of any server, and for those that count only where slotkeeper manages it. */
function bothPostgres(
  remote: readonly string[],
): Field<{ readonly any: PostgresConfig; readonly managed: ManagedPostgresConfig }> {
  return (value, place) => {
    const section = value ?? {};
    const names = isMap(section) ? replicaMethodNames(section) : [];
    const any = managedPostgresSection([...names, ...remote])(section, place);
    const managed = isMap(section) ? managedPostgres(remote)(section, place) : wrong;
    return any === wrong || managed === wrong ? wrong : { any, managed };
  };
}

/** `remote`: the names of replica methods that the section `bootstrap` uses. */
const managed = (remote: readonly string[]) =>
  object(
    {
      ...common,
      postgresql: bothPostgres(remote),
      bootstrap: optional(bootstrapSection, null),
      watchdog: watchdogSection,
      ctl: anything,
    },
    'tell',
  );

/** The file of an agent that manages its server. */
const managedFile: Field<Sections> = (file, place) => {
  const read = managed(clusterMethodNames(valueAt(file, ['bootstrap', 'dcs'])))(file, place);
  if (read === wrong) return wrong;
  const { scope, namespace, name, site, consul, restapi, postgresql, tags, log, bootstrap, watchdog } = read;
  const ctl = isMap(file) ? ownValue(file, 'ctl') : null;
  const peers = peerAccess(restapi)(ctl, child(place, 'ctl'));
  if (peers === wrong) return wrong;
  return {
    ...{ scope, namespace, name, site, ha: 'manage', consul, restapi, postgresql: postgresql.any, tags, log },
    managed: { postgresql: postgresql.managed, bootstrap, watchdog, peers },
  };
};
