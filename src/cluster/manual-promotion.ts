import { inProse } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { hint, joined, type Hint } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { type Reason, sentenceOf } from '../domain/reason.ts';
import { isPausedIn } from './config.ts';
import { furthestInKey } from './member-position.ts';
import { primariesIn } from './members.ts';
import { isBesidePatroni, lagInElection, patroniNameOf, patroniRefuses } from './patroni-election.ts';
import { missingMembersIn } from './roster.ts';

/** There is no primary, and an operator or another tool has to promote a standby. */
export interface ManualPromotion {
  /** `slotkeeper promote` is to be run on the host of that standby. */
  readonly command: 'slotkeeper promote' | 'patronictl failover';
  /** The standbys that still report a stream from outside the present members, so that the primary may be running; sorted. */
  readonly stillStreaming: readonly string[];
  /** The other standbys whose servers or agents are not running, and which may have received more; sorted. */
  readonly down: readonly string[];
  /** How many bytes the standby to promote lacks of the WAL that the primary has published; null = unknown. */
  readonly lacks: bigint | null;
  /** Why Patroni may refuse that standby; null = no obstacle is known. It judges the lag by its own, older position of the primary. */
  readonly refusal: Reason | null;
  /** Patroni's name for that standby. */
  readonly candidate: string;
}

/** Null = a member leads, or one reports a running primary. */
export function manualPromotionIn(keys: ClusterKeys, standby: string): ManualPromotion | null {
  if (leaderName(keys) !== null || primariesIn(keys).length > 0) return null;
  const stillStreaming = [...keys.members]
    .filter(([, { session, value }]) => {
      const upstream = keys.members.get(value?.extras?.upstream ?? '')?.value;
      const mayBePrimary = upstream?.role !== 'replica' && upstream?.state !== 'stopped';
      return session !== null && value?.replicationState === 'streaming' && mayBePrimary;
    })
    .map(([name]) => name)
    .sort();
  const command = isBesidePatroni(keys) ? 'patronictl failover' : 'slotkeeper promote';
  const lacks = lackedBy(keys, standby);
  const isPaused = isBesidePatroni(keys) && isPausedIn(keys);
  const refusal: Reason | null = isPaused ? { code: 'paused' } : patroniRefuses(keys, standby, lacks);
  return { command, stillStreaming, down: standbysDown(keys), lacks, refusal, candidate: patroniNameOf(keys, standby) };
}

/** A missing member's role is not known, so all but the last primary count. */
function standbysDown(keys: ClusterKeys): readonly string[] {
  const stopped = [...keys.members].filter(([, { value }]) => value?.role === 'replica' && value.state !== 'running');
  const primary = keys.leaderHistory?.value?.at(-1)?.leader;
  const missing = missingMembersIn(keys).filter(({ name }) => name !== primary);
  return [...stopped.map(([name]) => name), ...missing.map(({ name }) => name)].sort();
}

function lackedBy(keys: ClusterKeys, standby: string): bigint | null {
  const [member, status] = [keys.members.get(standby)?.value, keys.status?.value];
  const received = member == null ? 0n : furthestInKey(member);
  if (received === 0n || status == null) return null;
  return lagInElection(keys, status, received);
}

export function promotionHint(promotion: ManualPromotion, standby: string): Hint {
  const { down, lacks } = promotion;
  const loss =
    lacks === null
      ? `it is not known how much of the primary's WAL ${inProse(standby)} has`
      : `${inProse(standby)} lacks at least ${sizeText(lacks)} of the primary's WAL`;
  const others = listed(down.map(inProse));
  const better = down.length === 0 ? [] : [`if possible, first start ${others}, which may have more commits`];
  return joined([...(lacks === 0n ? [] : [loss]), ...better, howToPromote(promotion, standby)], '; ');
}

function howToPromote({ command, refusal, candidate }: ManualPromotion, standby: string): Hint {
  if (command === 'slotkeeper promote')
    return hint`unless another tool manages failover, make sure that the primary is stopped, then ${step.promote(standby)}`;
  const run = step.patroniFailover(null, candidate);
  return refusal === null
    ? hint`Patroni promotes once the primary has stopped; if it does not, ${run}`
    : hint`Patroni may refuse ${inProse(standby)} (${sentenceOf(refusal)}); if it does, start the primary again, or to accept any loss, ${run}`;
}
