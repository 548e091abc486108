import type { Credentials } from '../postgres/settings.ts';
import type { AgentConfig } from './agent.ts';

/** The sections of `postgresql.authentication`. */
export const roleNames = ['superuser', 'replication', 'rewind'] as const;
export type RoleName = (typeof roleNames)[number];

/** The credentials of a role. The superuser stands in for a role that is not configured. */
export function roleOf(config: AgentConfig, name: RoleName): Credentials {
  return configured(config, name) ?? config.postgresql.credentials;
}

/** What precedes the names of the settings that `roleOf` returns. */
export function settingsPrefix(config: AgentConfig, name: RoleName): string {
  return `postgresql.authentication.${configured(config, name) === null ? 'superuser' : name}.`;
}

function configured({ postgresql, managed }: AgentConfig, name: RoleName): Credentials | null {
  if (name === 'superuser') return postgresql.credentials;
  if (name === 'replication') return postgresql.replicationCredentials;
  const rewind = managed?.postgresql.rewind ?? null;
  return rewind === null ? null : { ...rewind, passfile: postgresql.credentials.passfile };
}
