import type { ClusterPostgresConfig } from '../domain/config.ts';
import { holdsAnything } from '../domain/config-document.ts';
import { defaultConfig } from '../domain/default-config.ts';
import {
  anything,
  bool,
  child,
  described,
  isAbsent,
  isMap,
  object,
  optional,
  ownValue,
  refuseSection,
  setting,
  wrong,
  type Field,
} from './field.ts';
import { givenCommands, hookKeys } from './given-commands.ts';
import { roleKeys, settingsByRole } from './role-settings.ts';
import { methodsNamed, replicaMethods, replicaMethodSetting } from './sections/replica-methods.ts';
import { clusterParameters, configLines, recoveryParameters } from './server-parameters.ts';
import { withoutReservedBasebackupOptions } from './tool-options.ts';

const defaults = defaultConfig.lead;
const flag = (fallback: boolean): Field<boolean> => optional(bool, fallback);

/** These describe one host, so only an agent's file can set them. */
const inEachFile = [
  ...['pg_ctl_timeout', 'pgpass', 'custom_conf', 'config_dir', 'data_dir', 'bin_dir', 'bin_name', 'listen'],
  ...['connect_address', 'proxy_address', 'authentication', 'use_unix_socket', 'use_unix_socket_repl', 'krbsrvname'],
] as const;

const fields = object(
  {
    parameters: setting(
      'PostgreSQL settings for all members; values below the required minimum are raised, with a warning',
      clusterParameters,
      {
        allowed: 'an object: name → value',
        fallback: null,
      },
    ),
    pg_hba: setting('the lines of `pg_hba.conf`', configLines, { allowed: 'a list of lines', fallback: null }),
    pg_ident: setting('the lines of `pg_ident.conf`', configLines, { allowed: 'a list of lines', fallback: null }),
    ...roleKeys,
    recovery_conf: setting('settings of standbys, such as `restore_command`', recoveryParameters, {
      allowed: 'an object: name → value',
      fallback: null,
    }),
    use_slots: setting('members stream through physical slots', flag(defaults.postgresql.useSlots)),
    use_pg_rewind: setting('rewind diverged data with `pg_rewind`', flag(defaults.postgresql.usePgRewind)),
    remove_data_directory_on_rewind_failure: setting(
      'delete the data and clone it again if `pg_rewind` fails',
      flag(defaults.postgresql.removeDataOnRewindFailure),
    ),
    remove_data_directory_on_diverged_timelines: setting(
      'delete diverged data that cannot be rewound, and clone it again',
      flag(defaults.postgresql.removeDataOnDivergedTimelines),
    ),
    ...hookKeys,
    create_replica_methods: described(anything, { ...replicaMethodSetting.about, fallback: null }),
    create_replica_method: anything,
    basebackup: anything,
    ...Object.fromEntries(inEachFile.map((name) => [name, anything])),
  },
  'tell',
);

/** The section `postgresql` of the cluster configuration. `listed`: the replica methods that the configuration names anywhere. */
export function clusterPostgres(listed: readonly string[]): Field<ClusterPostgresConfig> {
  return described((value, place) => {
    if (!holdsAnything(value)) return defaults.postgresql;
    if (!isMap(value)) return refuseSection(place, value, 'an object');
    const section = withoutReservedBasebackupOptions(value, place);
    const isMethod = (key: string): boolean => listed.includes(key) && !Object.hasOwn(fields.about?.shape ?? {}, key);
    const read = fields(Object.fromEntries(Object.entries(section).filter(([key]) => !isMethod(key))), place);
    const roles = settingsByRole(section, place);
    const methods = replicaMethods(section, place) === wrong ? wrong : methodsNamed(listed)(section, place);
    if (read === wrong || roles === wrong || methods === wrong) return wrong;
    for (const name of inEachFile) {
      if (isAbsent(ownValue(value, name))) continue;
      const allowed = `postgresql.${name} in each agent's file`;
      place.report({ kind: 'unused', path: child(place, name).path, found: null, allowed });
    }
    const commands = givenCommands(section, read, place);
    return {
      // From PostgreSQL 12 on they are ordinary settings.
      parameters: { ...read.recovery_conf, ...read.parameters },
      hba: read.pg_hba,
      ident: read.pg_ident,
      ...roles,
      ...(Object.keys(commands).length === 0 ? {} : { commands }),
      useSlots: read.use_slots,
      usePgRewind: read.use_pg_rewind,
      removeDataOnRewindFailure: read.remove_data_directory_on_rewind_failure,
      removeDataOnDivergedTimelines: read.remove_data_directory_on_diverged_timelines,
    };
  }, fields.about ?? {});
}
