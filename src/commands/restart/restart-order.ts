import { type ClusterKeys, leaderName, type Member } from '../../domain/cluster.ts';
import { hasStandbyMinimum } from '../../manage/postgres/conf/standby-minimums.ts';
import type { ChosenMember } from '../members/members.ts';

export interface RestartStep {
  /** After a `switchover` the former leader starts as a standby, which restarts it. */
  readonly kind: 'restart' | 'switchover';
  readonly name: string;
}

/** The pending changes, in one direction, of the settings that must not be lower on a standby than on its primary. */
export function pendingLimits({ pendingRestartReason }: Member, direction: 'raised' | 'lowered'): readonly string[] {
  const sign = direction === 'raised' ? 1 : -1;
  return [...pendingRestartReason]
    .filter(
      ([name, { from, to }]) => hasStandbyMinimum(name) && to !== '' && Math.sign(Number(to) - Number(from)) === sign,
    )
    .map(([name]) => name);
}

/**
 * Standbys come first: they try the new settings, and they need raised limits before the primary has them. A limit can be
 * lowered only by restarting the primary in place, because every successor runs with the old value. The standbys follow.
 */
export function restartOrder(
  members: readonly ChosenMember[],
  holder: string | null,
  mode: 'in_place' | 'rolling',
): readonly RestartStep[] {
  const restart = ({ name }: ChosenMember): RestartStep => ({ kind: 'restart', name });
  const leader = members.find(({ name, member }) => (holder === null ? member.role === 'primary' : name === holder));
  const standbys = members.filter((one) => one !== leader);
  if (leader === undefined) return standbys.map(restart);
  if (mode === 'in_place') return [...standbys, leader].map(restart);
  const lowered = leader.member.role === 'primary' ? pendingLimits(leader.member, 'lowered') : [];
  if (lowered.length === 0) return [...standbys.map(restart), { kind: 'switchover', name: leader.name }];
  const hasOtherChanges = leader.member.pendingRestartReason.size > lowered.length;
  return [...(hasOtherChanges ? standbys : []), leader, ...standbys].map(restart);
}

/** What the operator still has to do after these steps; null = nothing. */
export function restartWarning(keys: ClusterKeys, steps: readonly RestartStep[]): string | null {
  const last = steps.at(-1);
  if (last?.kind !== 'restart' || last.name !== leaderName(keys)) return null;
  const othersWith = (direction: 'raised' | 'lowered'): readonly string[] =>
    [...keys.members].flatMap(([name, { value }]) =>
      name !== last.name && value !== null && pendingLimits(value, direction).length > 0 ? [name] : [],
    );
  const behind = othersWith('raised').filter((name) => !steps.some((step) => step.name === name));
  const then = 'Run slotkeeper restart --pending afterwards.';
  if (behind.length > 0)
    return `WAL replay stops on ${behind.join(', ')} once the primary has a higher max_connections or similar limit. ${then}`;
  return othersWith('lowered').length === 0
    ? null
    : `Standbys can lower max_connections or a similar limit only after the primary has. ${then}`;
}
