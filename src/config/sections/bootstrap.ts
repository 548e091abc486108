import { holdsAnything, writeObstacle } from '../../domain/config-document.ts';
import {
  reservedOptions,
  type BootstrapMethod,
  type BootstrapSettings,
  type BootstrapUser,
} from '../../postgres/managed-settings.ts';
import { commandLine } from '../command-line.ts';
import { bootstrapConfig } from '../dynamic.ts';
import {
  child,
  described,
  isMap,
  list,
  object,
  optional,
  ownValue,
  refuse,
  refuseSection,
  secret,
  setting,
  text,
  wrong,
  type Field,
} from '../field.ts';
import { script } from '../script.ts';
import { bootstrapRecovery, configLines } from '../server-parameters.ts';
import { toolOptions } from '../tool-options.ts';

/** How a new cluster is made; the section `bootstrap`. */
export interface BootstrapConfig {
  /** The first value of the key `config`, as JSON; null = it has none. */
  readonly dcs: string | null;
  readonly settings: BootstrapSettings;
}

/** The bootstrap settings if the file has none. */
export const plainBootstrap: BootstrapSettings = {
  method: { kind: 'initdb', options: [] },
  hba: [],
  users: [],
  postBootstrap: null,
};

const dcs: Field<string | null> = (value, place) => {
  if (!isMap(value) && !holdsAnything(value)) return null;
  if (!isMap(value)) return refuseSection(place, value, 'an object: the cluster configuration');
  const excess = writeObstacle(value);
  if (excess !== null) return refuse(place, 'unsupported', value, `it ${excess}`);
  const read = bootstrapConfig(value, place);
  return read === wrong ? wrong : JSON.stringify(value);
};

const user = object(
  {
    password: optional(secret(text('a string')), null),
    // They become part of a statement without quotes.
    options: optional(
      list(
        text('options of CREATE ROLE', (it) => /^[A-Za-z][A-Za-z0-9_ ]*$/.test(it)),
        'a list of CREATE ROLE options',
      ),
      [],
    ),
  },
  'tell',
);

const users: Field<readonly BootstrapUser[]> = (value, place) => {
  if (!holdsAnything(value)) return [];
  if (!isMap(value)) return refuseSection(place, value, 'an object: role → {password, options}');
  const read: BootstrapUser[] = [];
  for (const [name, given] of Object.entries(value)) {
    const found = user(given ?? {}, child(place, name));
    if (found !== wrong) read.push({ name, ...found });
  }
  return read.length === Object.keys(value).length ? read : wrong;
};

const initdb = toolOptions('initdb', reservedOptions.initdb);
const custom = script(['no_params', 'keep_existing_recovery_conf'], ['recovery_conf', 'scope', 'datadir'], null);

const shape = {
  dcs: setting('the initial cluster configuration', dcs, { allowed: 'an object', fallback: null }),
  method: setting(
    'how the data directory is created; a section of this name has `command`, `no_params`, `keep_existing_recovery_conf` and `recovery_conf`, and other keys are passed as `--name=value`',
    optional(text('initdb, or the name of a section of bootstrap that has a command'), 'initdb'),
  ),
  initdb: setting('options of `initdb`, without their dashes', initdb, { allowed: 'a list', fallback: null }),
  users: setting('the initial roles', users, { allowed: 'an object: role → {password, options}', fallback: null }),
  pg_hba: setting('the initial lines of `pg_hba.conf`', secret(configLines), {
    allowed: 'a list of lines',
    fallback: null,
  }),
  post_bootstrap: setting(
    'a command to run after the bootstrap, with the connection URL as its argument',
    optional(commandLine, null),
  ),
  post_init: optional(commandLine, null),
};

/** The section `bootstrap`. Sections of methods that are not chosen are reported as unused. */
export const bootstrapSection: Field<BootstrapConfig> = described(
  (value, place) => {
    const name = isMap(value) ? ownValue(value, 'method') : null;
    const method = typeof name === 'string' && name !== 'initdb' ? name : null;
    if (method !== null && Object.hasOwn(shape, method)) {
      return refuse(child(place, 'method'), 'value', name, 'a name that is not a bootstrap setting');
    }
    const read = object({ ...shape, ...(method === null ? {} : { [method]: () => null }) }, 'tell')(value, place);
    const made =
      method === null ? null : customMethod(isMap(value) ? ownValue(value, method) : null, child(place, method));
    if (read === wrong || made === wrong) return wrong;
    return {
      dcs: read.dcs,
      settings: {
        method: made ?? { kind: 'initdb', options: read.initdb },
        hba: read.pg_hba ?? [],
        users: read.users,
        postBootstrap: read.post_bootstrap ?? read.post_init,
      },
    };
  },
  { shape },
);

const customMethod: Field<BootstrapMethod> = (value, place) => {
  const read = custom(value, place);
  const given = isMap(value) ? ownValue(value, 'recovery_conf') : null;
  const recovery = optional(secret(bootstrapRecovery), null)(given, child(place, 'recovery_conf'));
  if (read === wrong || recovery === wrong) return wrong;
  return {
    kind: 'command',
    command: read.command,
    options: read.options,
    noParams: read.flags.no_params,
    keepExistingRecoveryConf: read.flags.keep_existing_recovery_conf,
    recoveryConf: recovery,
  };
};
