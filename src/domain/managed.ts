import type { DynamicConfig } from './config.ts';
import type { Upstream } from './lead.ts';
import type { SettingsByRole } from './role-settings.ts';
import type { GivenCommands } from './server-commands.ts';

/** Settings of the agent's file that overrule the cluster's configuration; null = the cluster's value counts. */
export interface LocalServerRules {
  /** Lines of `pg_hba.conf` and `pg_ident.conf`. */
  readonly hba: readonly string[] | null;
  readonly ident: readonly string[] | null;
  readonly byRole?: SettingsByRole;
  readonly useSlots: boolean | null;
  readonly usePgRewind: boolean | null;
  readonly removeDataOnRewindFailure: boolean | null;
  readonly removeDataOnDivergedTimelines: boolean | null;
}

/** What the agent's file says about PostgreSQL's configuration and about its data (`ha: manage`). */
export interface ManagedSelf extends LocalServerRules {
  /** The namespace and scope under which the cluster's keys are in Consul. */
  readonly home: string;
  /** `listen_addresses`. */
  readonly listen: string;
  readonly port: number;
  /** `postgresql.parameters`; overrules the cluster's, except where members must agree. */
  readonly parameters: Readonly<Record<string, string>>;
  /** Whether this agent may bootstrap a new cluster. */
  readonly canBootstrap: boolean;
  /** Callbacks, hooks and replica methods; absent = the file has none. */
  readonly commands?: GivenCommands;
  /** `bootstrap.dcs` as the text of the key `config`; null = the file has none. */
  readonly bootstrapDcs: string | null;
  /** The same, decoded. It counts until the cluster has a configuration; null = none, or invalid. */
  readonly bootstrapConfig: DynamicConfig | null;
}

/** Everything that PostgreSQL's configuration should contain, where slotkeeper manages the server. */
export interface ServerPlan {
  /** Local, dynamic and enforced settings combined: name → value as in `postgresql.conf`. */
  readonly parameters: Readonly<Record<string, string>>;
  /** Lines of `pg_hba.conf` and `pg_ident.conf`; null = slotkeeper does not write the file. */
  readonly hba: readonly string[] | null;
  readonly ident: readonly string[] | null;
  /** Null = a primary, or a standby without an upstream. */
  readonly upstream: Upstream | null;
  readonly synchronousStandbyNames: string | null;
  /**
   * When the running primary was started. Only its agent may start it as a primary; started by anybody else it becomes a standby.
   * Null = no primary runs, or the cluster is paused and anybody may start it.
   */
  readonly primarySinceWallMs: number | null;
}

/** A setting's present value, and the one after the next restart. */
export interface SettingChangeAhead {
  readonly from: string;
  readonly to: string;
}

/** The settings that wait for a restart, by name. */
export type PendingRestart = ReadonlyMap<string, SettingChangeAhead>;

/** A part of the configuration that is not in effect, or with which the server would not start. */
export interface SettingsObjection {
  readonly code: 'configuration_failed' | 'settings_reverted';
  readonly what: string;
}

/** The result of a configuration that was applied only in part. */
export interface SettingsReport {
  readonly pendingRestart: PendingRestart;
  readonly objections: readonly SettingsObjection[];
}

/** `apply` writes the files and reloads. `check` only examines the server and its files as they are. */
export type ConfigureMode = 'apply' | 'check';

/** A configuration is examined again although the plan has not changed. */
export interface Recheck {
  readonly mode: ConfigureMode;
  /** When the server had last read its files. */
  readonly readAtWallMs: number | null;
}

/** What the last examination of the running server's configuration found. */
export interface SettingsReview extends Pick<Recheck, 'readAtWallMs'>, Pick<SettingsReport, 'objections'> {
  readonly atMs: number;
}

export type RestartReason =
  | { readonly kind: 'operator' }
  /** Settings that need a restart, by name. */
  | { readonly kind: 'pending_restart'; readonly settings: readonly string[] };
