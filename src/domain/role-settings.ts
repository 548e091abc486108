export const servingRoles = ['primary', 'replica', 'standby_leader'] as const;

/** The role of a running member, in Patroni's terms. */
export type ServingRole = (typeof servingRoles)[number];

/** `parameters_<role>`, `pg_hba_<role>` and `pg_ident_<role>`; null = not set. */
export interface RoleSettings {
  readonly parameters: Readonly<Record<string, string>> | null;
  readonly hba: readonly string[] | null;
  readonly ident: readonly string[] | null;
}

/** Only the roles for which something is set. */
export type SettingsByRole = Readonly<Partial<Record<ServingRole, RoleSettings>>>;
