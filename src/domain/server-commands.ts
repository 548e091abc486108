/** A program with its arguments. */
export type CommandLine = readonly [string, ...string[]];

/** A long option of a program: `--name=value`, or `--name` alone where the value is null. */
export interface ProgramOption {
  readonly name: string;
  readonly value: string | null;
}

/** One of `create_replica_methods`. */
export type ReplicaMethod =
  | { readonly kind: 'basebackup'; readonly options: readonly ProgramOption[] }
  | {
      readonly kind: 'command';
      /** Its name in the list, for messages. */
      readonly name: string;
      readonly command: CommandLine;
      readonly options: readonly ProgramOption[];
      /** `--scope`, `--role`, `--datadir` and `--connstring` are not added. */
      readonly noParams: boolean;
      /** The data directory is not emptied for the command, neither before it runs nor when it fails. */
      readonly keepData: boolean;
      /** It takes the data from a backup, so it can run without a leader. */
      readonly noLeader: boolean;
    };

export function needsNoLeader(method: ReplicaMethod): boolean {
  return method.kind === 'command' && method.noLeader;
}

export function methodName(method: ReplicaMethod): string {
  return method.kind === 'basebackup' ? 'basebackup' : method.name;
}

/** A method without a section. As in Patroni, its name is its command. */
export function plainMethod(name: string): ReplicaMethod {
  if (name === 'basebackup') return { kind: 'basebackup', options: [] };
  return { kind: 'command', name, command: [name], options: [], noParams: false, keepData: false, noLeader: false };
}

export type CallbackKind = 'on_start' | 'on_stop' | 'on_restart' | 'on_reload' | 'on_role_change';

/** Null = no command is configured. */
export type CallbackCommands = Readonly<Record<CallbackKind, CommandLine | null>>;

export const noCallbacks: CallbackCommands = {
  on_start: null,
  on_stop: null,
  on_restart: null,
  on_reload: null,
  on_role_change: null,
};

/**
 * The operator's commands in one section `postgresql`, of the agent's file or of the cluster configuration. A field is absent if
 * the section lacks its key. A key with an empty value is present, and overrides the cluster's.
 */
export interface GivenCommands {
  readonly callbacks?: CallbackCommands;
  readonly prePromote?: CommandLine | null;
  readonly beforeStop?: CommandLine | null;
  /** `create_replica_methods`. */
  readonly methodNames?: readonly string[];
  /** The replica methods that have a section here. The other place may be the one that lists them. */
  readonly methodSections?: readonly ReplicaMethod[];
}

/** The commands that a member runs. */
export interface ServerCommands {
  readonly callbacks: CallbackCommands;
  readonly prePromote: CommandLine | null;
  readonly beforeStop: CommandLine | null;
  readonly replicaMethods: readonly [ReplicaMethod, ...ReplicaMethod[]];
  /** For the copy of a standby cluster's remote primary. */
  readonly remoteMethods: readonly ReplicaMethod[];
}
