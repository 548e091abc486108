import { inProse, shell, typed } from '../base/command.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { primariesIn } from './members.ts';

/** There is no primary, and an operator or another tool has to promote a standby. */
export interface ManualPromotion {
  /** `slotkeeper promote` is to be run on the host of that standby. */
  readonly command: 'slotkeeper promote' | 'patronictl failover';
  /** The standbys that still report a stream from outside the present members, so that the primary may be running; sorted. */
  readonly stillStreaming: readonly string[];
}

/** Null = a member leads, or one reports a running primary. */
export function manualPromotionIn(keys: ClusterKeys): ManualPromotion | null {
  if (leaderName(keys) !== null || primariesIn(keys).length > 0) return null;
  const stillStreaming = [...keys.members]
    .filter(([, { session, value }]) => {
      const upstream = keys.members.get(value?.extras?.upstream ?? '')?.value;
      const mayBePrimary = upstream?.role !== 'replica' && upstream?.state !== 'stopped';
      return session !== null && value?.replicationState === 'streaming' && mayBePrimary;
    })
    .map(([name]) => name)
    .sort();
  return { command: isBesidePatroni(keys) ? 'patronictl failover' : 'slotkeeper promote', stillStreaming };
}

export function isBesidePatroni({ patroniCandidates }: ClusterKeys): boolean {
  return patroniCandidates !== undefined;
}

export function promotionHint({ command }: ManualPromotion, standby: string): string {
  if (command === 'patronictl failover')
    return `Patroni promotes once the primary has stopped; if it does not, run ${typed(shell`patronictl failover --candidate ${standby}`)}`;
  const run = `run ${typed({ text: command })} on ${inProse(standby)}`;
  return `unless another tool manages failover, make sure that the primary is stopped, then ${run}`;
}
