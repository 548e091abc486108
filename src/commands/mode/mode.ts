import type { PatroniHints } from '../../config/patroni-file.ts';
import type { ConfAuthor } from './postgres/patroni-conf.ts';

export interface Evidence {
  /** A server runs on the data directory. */
  readonly isRunning: boolean;
  readonly conf: ConfAuthor;
  /** Null = Consul does not answer. */
  readonly scope: ScopeEvidence | null;
}

export interface ScopeEvidence {
  /** A Patroni holds a member key now. */
  readonly hasPatroni: boolean;
  /** The REST port in the member key of this host's Patroni; null = there is no such key. */
  readonly patroniPort: number | null;
  /** Whose keys lie directly below the scope; null = there are none, or those of `ha: manage`. */
  readonly lastUsedBy: 'patroni' | 'observers' | null;
  readonly hadAgentsBeside: boolean;
}

/** Why an agent leaves the scope's keys, service and port to Patroni. */
export type BesideReason = 'configured' | 'running' | 'conf' | 'keys' | 'undecided';

export interface Beside {
  readonly reason: BesideReason;
  readonly patroniPort: number | null;
  /** False = further evidence can show that the agent should observe. */
  readonly isModeKnown: boolean;
  /** False = the port in the file is only assumed to be Patroni's. */
  readonly isPortKnown: boolean;
}

/**
 * Whether an agent without `ha: manage` runs beside Patroni; null = it observes. Patroni cannot start while its port or member name is
 * taken, so the absence of a running Patroni proves nothing, and in doubt the agent keeps out of its way.
 */
export function besideBy(file: Pick<PatroniHints, 'ha' | 'isUsable'>, evidence: Evidence): Beside | null {
  const reason = reasonFor(file, evidence);
  if (reason === null) return null;
  const patroniPort = evidence.scope?.patroniPort ?? null;
  const isModeKnown = reason === 'configured' || (reason !== 'undecided' && evidence.scope !== null);
  return { reason, patroniPort, isModeKnown, isPortKnown: patroniPort !== null || !file.isUsable };
}

function reasonFor(
  { ha, isUsable }: Pick<PatroniHints, 'ha' | 'isUsable'>,
  { isRunning, conf, scope }: Evidence,
): BesideReason | null {
  if (ha === 'beside') return 'configured';
  if (scope?.hasPatroni === true) return 'running';
  // Patroni's header stays in postgresql.conf after Patroni has been removed.
  if (scope?.lastUsedBy === 'observers') return null;
  const hasPatronisKeys = scope?.lastUsedBy === 'patroni';
  // `ha: observe` has always given way to a running Patroni. It does so for a stopped one only where that has happened before.
  if (ha === 'observe' && scope !== null)
    return hasPatronisKeys && scope.hadAgentsBeside && conf !== 'other' ? 'keys' : null;
  if (conf === 'patroni') return 'conf';
  if (hasPatronisKeys && conf === 'unknown') return 'keys';
  // The mode is decided once the server runs, because its configuration then shows whether Patroni started it.
  return ha === null && !isRunning && (isUsable || hasPatronisKeys) ? 'undecided' : null;
}

/** For the log. */
export function describeBeside({ reason }: Beside, scope: string, restPort: number): string {
  const then = `managing logical slots only (ha: beside), with the REST API on port ${restPort}`;
  const hint = 'Hint: if Patroni has been removed, stop the agents, run slotkeeper remove, and set ha: observe';
  switch (reason) {
    case 'configured':
      return `Patroni manages ${scope}; ${then}`;
    case 'running':
      return `Patroni detected in ${scope}; ${then}`;
    case 'conf':
      return `Patroni detected in ${scope} by its postgresql.conf; ${then}. ${hint}`;
    case 'keys':
      return `Patroni detected in ${scope} by its keys in Consul; ${then}. ${hint}`;
    case 'undecided':
      return `PostgreSQL is not running, and Patroni may be about to start it; until it runs, ${then}. Hint: set ha: observe if Patroni does not manage this server`;
  }
}
