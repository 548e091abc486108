import { listed } from '../../../base/listed.ts';
import { parseCommitRule } from '../../../domain/commit-rule.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { sslModes } from '../../../postgres/connection/ssl-options.ts';
import type { Credentials } from '../../../postgres/settings.ts';
import { configOf, freshLook } from '../../../turn/select.ts';
import type { View } from '../../../turn/view.ts';
import type { Finding } from '../checkup.ts';

/** With `ha: manage`, each agent rewrites `primary_conninfo`. These are the harmful changes to one that an operator has written. */
export function streamFindings(view: View, replication: Pick<Credentials, 'ssl'>): readonly Finding[] {
  const look = freshLook(view.local);
  if (view.self.ha !== 'manage' || look === null) return [];
  const harms = [renamed(view, look), look.role === 'standby' ? weakened(look, replication) : null];
  return harms.flatMap((harm) => (harm === null ? [] : [{ member: view.self.name, subject: 'takeover', ...harm }]));
}

type Harm = Pick<Finding, 'state' | 'found' | 'fix'>;

/** A standby's own list applies after its promotion. It may name an external receiver on purpose, which a standby cannot tell. */
function renamed(view: View, { role, settings, replication }: ServerLook): Harm | null {
  if (configOf(view)?.lead.synchronousMode === true) return null;
  const has = (names: readonly string[], name: string): boolean =>
    names.some((other) => other.toLowerCase() === name.toLowerCase());
  const members = [...(view.consul.keys?.members.keys() ?? [])];
  const connected = replication.map(({ applicationName }) => applicationName);
  const { names } = parseCommitRule(settings.synchronousStandbyNames);
  const former = names.filter((name) => !has(members, name) && (role === 'standby' || has(connected, name)));
  const unlisted = members.filter((name) => name !== view.self.name && !has(connected, name) && !has(names, name));
  if (former.length === 0 || unlisted.length === 0) return null;
  return {
    state: role === 'primary' ? 'error' : 'warning',
    found: `synchronous_standby_names lists ${listed(former)}, but managed standbys connect under their member names, so commits could hang`,
    fix: `add ${listed(unlisted)} to synchronous_standby_names on this server`,
  };
}

function weakened({ settings }: ServerLook, { ssl }: Pick<Credentials, 'ssl'>): Harm | null {
  const present = sslModes.find((mode) => mode === settings.conninfoSslMode);
  const least = Math.max(sslModes.indexOf(ssl.mode), sslModes.indexOf('prefer'));
  if (present === undefined || sslModes.indexOf(present) <= least) return null;
  return {
    state: 'error',
    found: `this standby streams with sslmode=${present}, which the agent would weaken to ${ssl.mode}`,
    fix: `set sslmode: ${present} and the certificate files in postgresql.authentication.replication`,
  };
}
