import type { LocalServerRules } from '../../domain/managed.ts';
import type { CallbackCommands, GivenCommands } from '../../domain/server-commands.ts';
import type { Program, ReplicaMethod } from '../../postgres/managed-settings.ts';
import type { CommandLine, Credentials } from '../../postgres/settings.ts';
import {
  bool,
  child,
  described,
  isMap,
  object,
  optional,
  ownValue,
  parsed,
  secret,
  setting,
  text,
  wrong,
  type Field,
} from '../field.ts';
import { givenCommands, hookKeys } from '../given-commands.ts';
import { filePath } from '../names.ts';
import { roleKeys, settingsByRole } from '../role-settings.ts';
import { configLines, localParameters, recoveryParameters, type ServerParameters } from '../server-parameters.ts';
import { withoutReservedBasebackupOptions } from '../tool-options.ts';
import { credentials, roleInShort } from './credentials.ts';
import { methodsNamed, replicaMethods, type ReplicaMethods } from './replica-methods.ts';
import { storedFiles } from '../../domain/stored-files.ts';

/** The settings of the section `postgresql` for a server that slotkeeper manages, besides those for every server. */
export interface ManagedPostgresConfig extends LocalServerRules {
  readonly parameters: ServerParameters;
  /** Null = in the data directory. */
  readonly configDir: string | null;
  readonly binNames: Readonly<Partial<Record<Program, string>>>;
  /** The system user who runs the server; null = the agent determines it. */
  readonly user: string | null;
  readonly customConf: string | null;
  readonly recoveryConf: ServerParameters;
  /** The file for passwords that the server and its programs need; null = beside the data directory. */
  readonly pgpass: string | null;
  /** The role that pg_rewind connects as, without the password file, which all roles share; null = the agent's own. */
  readonly rewind: Omit<Credentials, 'passfile'> | null;
  /** What the file sets. `effectiveCommands` combines it with the cluster configuration. */
  readonly commands: GivenCommands;
  /** This and the following: the file's commands alone, with defaults. */
  readonly replicaMethods: ReplicaMethods;
  /** Those that `bootstrap.dcs` lists. */
  readonly remoteMethods: readonly ReplicaMethod[];
  readonly prePromote: CommandLine | null;
  readonly beforeStop: CommandLine | null;
  readonly callbacks: CallbackCommands;
}

const path = optional(filePath, null);
const programName = optional(
  text('a program name without a directory', (raw) => /^[^/\0]+$/.test(raw)),
  null,
);

const binNames = object(
  {
    initdb: programName,
    pg_ctl: programName,
    postgres: programName,
    pg_controldata: programName,
    pg_basebackup: programName,
    pg_rewind: programName,
    pg_isready: () => null,
  },
  'tell',
);

/** The rest of `authentication` is read with the settings for every server. */
const rewindCredentials: Field<ManagedPostgresConfig['rewind']> = (value, place) =>
  optional(credentials, null)(isMap(value) ? ownValue(value, 'rewind') : null, child(place, 'rewind'));

/** Overrides the cluster's setting of the same name. */
const says = (what: string): Field<boolean | null> =>
  setting(what, optional(bool, null), { fallback: "the cluster's setting" });

const lines = { allowed: 'a list of lines', fallback: "the cluster's setting" };
const foundOut = 'detected automatically';

/** The settings of the section `postgresql` that are read only if slotkeeper manages the server. */
export const managedSettings = object(
  {
    parameters: setting(
      "PostgreSQL settings for this member; they override the cluster's, except those that must be equal on all members",
      secret(localParameters),
      { allowed: 'an object: name → value', fallback: null },
    ),
    pg_hba: setting('the lines of `pg_hba.conf` on this member', secret(configLines), lines),
    pg_ident: setting('the lines of `pg_ident.conf` on this member', secret(configLines), lines),
    ...roleKeys,
    use_slots: says('members stream from this one through physical slots'),
    use_pg_rewind: says("rewind this member's diverged data with `pg_rewind`"),
    remove_data_directory_on_rewind_failure: says('delete the data and clone it again if `pg_rewind` fails'),
    remove_data_directory_on_diverged_timelines: says(
      'delete diverged data that cannot be rewound, and clone it again',
    ),
    config_dir: setting("the directory of the server's configuration files", path, { fallback: foundOut }),
    config_base_name: optional(
      parsed('postgresql', (raw) => (raw === 'postgresql' ? raw : undefined)),
      null,
    ),
    bin_name: setting("alternative names of PostgreSQL's programs", optional(binNames, null), {
      allowed: 'an object: program → name',
    }),
    user: setting(
      'the operating system user that runs the server, if the agent runs as root',
      optional(text('the name of an operating system user'), null),
      { fallback: foundOut },
    ),
    custom_conf: setting(
      `a configuration file of your own, included instead of \`${storedFiles.baseConf.name}\``,
      optional(text('a file name'), null),
    ),
    recovery_conf: setting('standby settings for this member, such as `restore_command`', secret(recoveryParameters), {
      allowed: 'an object: name → value',
      fallback: null,
    }),
    pgpass: setting('the password file that the agent writes for the server and its programs', path, {
      fallback: 'next to the data directory',
    }),
    authentication: described(rewindCredentials, {
      shape: {
        rewind: setting('the role that `pg_rewind` connects as', optional(credentials, null), {
          ...roleInShort,
          fallback: 'as `superuser`',
        }),
      },
    }),
    ...hookKeys,
  },
  'leave',
);

/** The section `postgresql` if slotkeeper manages the server. `remote`: names of replica methods. */
export function managedPostgres(remote: readonly string[]): Field<ManagedPostgresConfig> {
  return (given, place) => {
    const value = isMap(given) ? withoutReservedBasebackupOptions(given, place) : given;
    const read = managedSettings(value, place);
    const methods = replicaMethods(value, place);
    const remoteMethods = methodsNamed(remote)(value, place);
    const roles = settingsByRole(value, place);
    return read === wrong || methods === wrong || remoteMethods === wrong || roles === wrong
      ? wrong
      : {
          ...configOf(read),
          ...roles,
          commands: givenCommands(value, read, place),
          replicaMethods: methods,
          remoteMethods,
        };
  };
}

function configOf(
  read: Exclude<ReturnType<typeof managedSettings>, typeof wrong>,
): Omit<ManagedPostgresConfig, 'commands' | 'replicaMethods' | 'remoteMethods'> {
  return {
    parameters: read.parameters,
    hba: read.pg_hba,
    ident: read.pg_ident,
    useSlots: read.use_slots,
    usePgRewind: read.use_pg_rewind,
    removeDataOnRewindFailure: read.remove_data_directory_on_rewind_failure,
    removeDataOnDivergedTimelines: read.remove_data_directory_on_diverged_timelines,
    configDir: read.config_dir,
    binNames: namesGiven(read.bin_name ?? {}),
    user: read.user,
    customConf: read.custom_conf,
    recoveryConf: read.recovery_conf,
    pgpass: read.pgpass,
    rewind: read.authentication,
    prePromote: read.pre_promote,
    beforeStop: read.before_stop,
    callbacks: read.callbacks,
  };
}

function namesGiven(names: Readonly<Partial<Record<Program, string | null>>>): ManagedPostgresConfig['binNames'] {
  return Object.fromEntries(Object.entries(names).filter(([, name]) => typeof name === 'string'));
}
