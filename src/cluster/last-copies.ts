// A slot that the primary has lost is not lost for its consumer while a standby has a usable copy (S4.6).

import { inProse } from '../base/command.ts';
import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';
import { hint, type Hint } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { isOnLastCopy } from '../domain/slot.ts';
import { majorOf, marksConflictsSince } from '../domain/version.ts';
import { promotesItself } from './members.ts';
import { isBesidePatroni, patroniNameOf } from './patroni-election.ts';
import { lastSlotsOf } from './slot-table.ts';

export function hasLastCopy(keys: ClusterKeys, member: Member, slot: string): boolean {
  const found = (lastSlotsOf(keys, member) ?? member.slots).get(slot);
  return found !== undefined && isOnLastCopy(found);
}

/** The running standbys with a usable copy of this lost slot; sorted. */
export function lastCopiesOf(keys: ClusterKeys, slot: string): readonly string[] {
  const holders = [...keys.members].filter(
    ([, { session, value }]) => session !== null && value?.state === 'running' && hasLastCopy(keys, value, slot),
  );
  return holders.map(([name]) => name).sort();
}

/** How the consumer gets its slot back from this standby. */
export function wayBackHint(keys: ClusterKeys, holder: string): Hint {
  const version = keys.members.get(holder)?.value?.extras?.serverVersionNum ?? 0;
  const doubt = majorOf(version) < marksConflictsSince ? ', unless VACUUM has removed catalog rows that it needs' : '';
  const copy = `${inProse(holder)} still has a copy, from which the consumer can resume${doubt}`;
  return hint`${copy}. Stop the consumer, and switch over when ${inProse(holder)} streams: ${switchoverTo(keys, holder)}`;
}

function switchoverTo(keys: ClusterKeys, standby: string): Hint {
  const leader = leaderName(keys);
  if (promotesItself(keys)) return step.switchover(standby);
  if (isBesidePatroni(keys)) return step.patroniSwitchover(patroniNameOf(keys, standby));
  return leader === null
    ? step.promote(standby)
    : hint`${step.stopPrimary(leader, null)}, then ${step.promote(standby)}`;
}
