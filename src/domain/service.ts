import { spelledOut } from './slot.ts';

/** What the agent registers with its local Consul agent: one service named after the scope, its role as tag. */
export interface ServiceState {
  readonly tags: readonly string[];
  /** The REST path that Consul's HTTP check asks: answers 200 only in this role. */
  readonly checkPath: string;
  /** The state that the check `slots` starts with. */
  readonly slots: CheckState;
  /** The cluster keeps the service names of version 0.1.0. */
  readonly hasFormerNames?: true;
}

/** State and words of the check `slots`, as Consul's health views show them. */
export interface CheckState {
  readonly status: 'passing' | 'warning' | 'critical';
  readonly output: string;
  /** The status that this member's slots alone would give; absent = `status`. */
  readonly slotsStatus?: CheckState['status'];
  /**
   * What the output is about, without figures that drift, such as sizes and positions. A change of these alone is not worth a write
   * to the catalog. Absent where nothing is reported to Consul.
   */
  readonly gist?: string;
  /** What the check of `<scope>-slots` says instead. Null = leave that check as it is; absent = the same. */
  readonly alert?: AlertState | null;
}

/** The state of the check that operators alert on. It omits what has not lasted, and its text changes only for news. */
export type AlertState = Pick<CheckState, 'status' | 'output'>;

/** Whether commits on the primary wait for a standby, as the tag of its service. */
export type CommitRole = 'sync' | 'quorum' | 'async';

/** The service name for a scope, by Patroni's rule. The limit leaves room for a tag and the domain in a DNS name. */
export function serviceName(scope: string): string {
  return scope
    .toLowerCase()
    .replaceAll(/[. _]/g, '-')
    .replaceAll(/[^a-z0-9-]/gu, spelledOut)
    .slice(0, 230);
}

export function slotsCheckId(serviceId: string): string {
  return `${serviceId}:slots`;
}

/** Whether commits wait for a standby with this role, or with this `sync_state` in `pg_stat_replication`. */
export function confirmsCommits(role: string | undefined): boolean {
  return role === 'sync' || role === 'quorum';
}
