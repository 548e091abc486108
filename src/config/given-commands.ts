import { noCallbacks, type CallbackCommands, type GivenCommands } from '../domain/server-commands.ts';
import { commandLine } from './command-line.ts';
import { isMap, object, optional, ownValue, setting, wrong, type Field, type Place } from './field.ts';
import { listKey, methodSections, replicaMethodNames } from './sections/replica-methods.ts';

const script = optional(commandLine, null);

const callbacks: Field<CallbackCommands> = optional(
  object(
    {
      on_start: setting('a command to run after the server has started', script),
      on_stop: setting('a command to run after the server has stopped', script),
      on_restart: setting('a command to run after a restart', script),
      on_reload: setting('a command to run after a reload', script),
      on_role_change: setting('a command to run after the server has become a primary or a standby', script),
    },
    'tell',
  ),
  noCallbacks,
);

/** The keys of a section `postgresql` that hold commands, in the agent's file and in the cluster configuration. */
export const hookKeys = {
  pre_promote: setting('a command to run before a promotion; if it fails, the promotion is canceled', script),
  before_stop: setting('a command to run before the server is stopped', script),
  callbacks,
};

type Hooks = {
  readonly [K in keyof typeof hookKeys]: (typeof hookKeys)[K] extends Field<infer T> ? T : never;
};

/** What a section `postgresql` sets. `hooks`: its `hookKeys` as read. */
export function givenCommands(section: unknown, hooks: Hooks, place: Place): GivenCommands {
  if (!isMap(section)) return {};
  const has = (key: string): boolean => ownValue(section, key) !== undefined;
  // Whoever lists a method reports the errors in its section.
  const sections = methodSections(section, { ...place, report: () => undefined }).filter((method) => method !== wrong);
  return {
    ...(has('callbacks') ? { callbacks: hooks.callbacks } : {}),
    ...(has('pre_promote') ? { prePromote: hooks.pre_promote } : {}),
    ...(has('before_stop') ? { beforeStop: hooks.before_stop } : {}),
    ...(has(listKey(section)) ? { methodNames: replicaMethodNames(section) } : {}),
    ...(sections.length === 0 ? {} : { methodSections: sections }),
  };
}
