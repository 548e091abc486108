import { inProse, shell, typed } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { maxLsn } from '../domain/lsn.ts';
import { furthestInKey } from './member-position.ts';
import { primariesIn } from './members.ts';

/** There is no primary, and an operator or another tool has to promote a standby. */
export interface ManualPromotion {
  /** `slotkeeper promote` is to be run on the host of that standby. */
  readonly command: 'slotkeeper promote' | 'patronictl failover';
  /** The standbys that still report a stream from outside the present members, so that the primary may be running; sorted. */
  readonly stillStreaming: readonly string[];
  /** The other standbys whose servers are not running, and which may have received more; sorted. */
  readonly down: readonly string[];
  /** How many bytes the standby to promote lacks of the WAL that the primary has published. */
  readonly lacks: bigint;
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
  return { command, stillStreaming, down: standbysDown(keys), lacks: lackedBy(keys, standby) };
}

function standbysDown({ members }: ClusterKeys): readonly string[] {
  const down = [...members].filter(([, { value }]) => value?.role === 'replica' && value.state !== 'running');
  return down.map(([name]) => name).sort();
}

function lackedBy({ members, status }: ClusterKeys, standby: string): bigint {
  const member = members.get(standby)?.value;
  const received = member == null ? 0n : furthestInKey(member);
  return received === 0n ? 0n : maxLsn(status?.value?.optime ?? 0n, received) - received;
}

export function isBesidePatroni({ patroniCandidates }: ClusterKeys): boolean {
  return patroniCandidates !== undefined;
}

export function promotionHint({ command, down, lacks }: ManualPromotion, standby: string): string {
  const loss = lacks === 0n ? [] : [`${inProse(standby)} lacks at least ${sizeText(lacks)} of the primary's WAL`];
  const others = listed(down.map(inProse));
  const better = down.length === 0 ? [] : [`if possible, first start ${others}, which may have more commits`];
  return [...loss, ...better, howToPromote(command, standby)].join('; ');
}

function howToPromote(command: ManualPromotion['command'], standby: string): string {
  if (command === 'patronictl failover')
    return `Patroni promotes once the primary has stopped; if it does not, run ${typed(shell`patronictl failover --candidate ${standby}`)}`;
  const run = `run ${typed({ text: command })} on ${inProse(standby)}`;
  return `unless another tool manages failover, make sure that the primary is stopped, then ${run}`;
}
