import { type ClusterKeys, leaderName, type Status } from '../domain/cluster.ts';
import { coversLogical } from '../domain/config.ts';
import { lagBehind } from '../domain/lag.ts';
import { type Lsn, maxLsn } from '../domain/lsn.ts';
import type { Reason } from '../domain/reason.ts';
import { configIn } from './config.ts';
import { silentStandbysIn } from './silent-standbys.ts';
import { mayLackCommits, synchronyIn } from './sync.ts';

export function isBesidePatroni({ patroniCandidates }: ClusterKeys): boolean {
  return patroniCandidates !== undefined;
}

/** From version 5.0 on, Patroni drops a standby's slot that has `failover` but is not `synced`, whatever `ignore_slots` says. */
export function mayDropFailoverSlots(keys: ClusterKeys): boolean {
  return isBesidePatroni(keys) && (keys.newestPatroni ?? Infinity) >= 5;
}

/** Whether Patroni drops the copies that it does not know. An agent's configuration says so; a command's is as it was written. */
export function patroniDropsCopies(keys: ClusterKeys | null): boolean {
  const config = configIn(keys);
  if (keys === null || config === null) return false;
  return config.patroni?.dropsCopies ?? (isBesidePatroni(keys) && !config.ignoreSlots.some(coversLogical));
}

/** The lag of a standby at this position, as the cluster's manager judges it. Patroni counts skipped WAL. */
export function lagInElection(keys: ClusterKeys, status: Status, position: Lsn): bigint {
  return isBesidePatroni(keys) ? maxLsn(status.optime, position) - position : lagBehind(status, position);
}

/**
 * Why Patroni would not promote this standby by itself; null = no obstacle is known. `lacks`: the bytes that it lacks of the
 * primary's WAL, if that is known.
 */
export function patroniRefuses(keys: ClusterKeys, name: string, lacks: bigint | null): Reason | null {
  const lead = configIn(keys)?.lead;
  if (!isBesidePatroni(keys)) return null;
  const inPatroni = patroniNameOf(keys, name);
  if (keys.patroniCandidates?.has(inPatroni) !== true) return { code: 'not_in_patroni' };
  // Patroni empties the key `sync` when its synchronous mode is off.
  const unlisted = mayLackCommits(keys, null, inPatroni);
  // Only the configuration says whether either would matter.
  if (lead === undefined)
    return unlisted?.code === 'not_synchronous' || (lacks !== null && lacks > 0n) ? { code: 'no_config' } : null;
  // With quorum commit, an unlisted standby can win the votes of the listed ones.
  if (unlisted?.code === 'not_synchronous' && lead.quorumCommit !== true) return unlisted;
  const allowed = lead.maximumLagOnFailoverBytes;
  return lacks !== null && lacks > allowed ? { code: 'lags', bytes: lacks, allowed } : null;
}

/**
 * The votes that Patroni would lack for this standby after quorum commit. The voters are Patronis, so one counts unless an agent
 * shows that its server is no working standby.
 */
export function lacksPatroniVotes(keys: ClusterKeys, name: string): Reason | null {
  const synchrony = synchronyIn(keys, configIn(keys));
  const candidate = patroniNameOf(keys, name);
  if (synchrony.kind !== 'quorum' || synchrony.leader === candidate) return null;
  const { leader, standbys, quorum } = synchrony;
  const silent = silentStandbysIn(keys);
  const agents = [...keys.members].filter(([, { session }]) => session !== null);
  const isStandby = (voter: string, ifUnknown: boolean): boolean => {
    const [member, key] = agents.find(([each]) => patroniNameOf(keys, each) === voter) ?? [];
    if (member === undefined || key?.value == null) return ifUnknown;
    return (
      member !== leaderName(keys) &&
      key.value.state === 'running' &&
      key.value.role === 'replica' &&
      !silent.has(member)
    );
  };
  const votes = (voter: string): boolean =>
    keys.patroniCandidates?.has(voter) === true && isStandby(voter, voter !== leader);
  // A listed candidate votes for itself.
  const missing = standbys.filter((voter) => voter !== candidate && !votes(voter));
  const isElected = standbys.length - missing.length > quorum || votes(leader);
  return isElected ? null : { code: 'quorum_commit', leader, missing };
}

/** An agent need not have the name of its Patroni. */
export function patroniNameOf({ members, patroniCandidates }: ClusterKeys, name: string): string {
  const connUrl = members.get(name)?.value?.connUrl ?? null;
  if (connUrl === null || patroniCandidates?.has(name) === true) return name;
  return [...(patroniCandidates ?? [])].find(([, patroni]) => patroni.connUrl === connUrl)?.[0] ?? name;
}
