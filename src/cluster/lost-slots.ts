import { inProse } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { type ClusterKeys, leaderName, type LostSlot } from '../domain/cluster.ts';
import { type Advice, hint, type Hint } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { droppedOnPrimary } from '../domain/loss.ts';
import { formatLsn } from '../domain/lsn.ts';
import { afterLoss } from '../domain/runbook/after-loss.ts';
import { majorOf, marksConflictsSince } from '../domain/version.ts';
import { needsSyncStandby } from './candidates.ts';
import { type Concern, ofCluster } from './concern.ts';
import { configIn } from './config.ts';
import { rankingIn } from './known-servers.ts';
import { lastCopiesOf } from './last-copies.ts';
import { isDropAcknowledged, newestLossOf } from './losses.ts';
import { promotesItself } from './members.ts';
import { isBesidePatroni, mayDropFailoverSlots, patroniNameOf } from './patroni-election.ts';
import { isHarmless, onlyStalls, slotsOn } from './slot-outlook.ts';
import { promotedIn } from './split.ts';
import { everything, positionInFailover } from './standby-position.ts';
import { isSyncStandby } from './sync.ts';
import { repointHint } from './way-back.ts';

/** A loss stays true when the leader that recorded it is gone. */
export function lostSlots(keys: ClusterKeys): readonly Concern[] {
  return [...(keys.status?.value?.extras?.lost ?? [])].map(([slot, lost]) => {
    const { from, why } = lost;
    const holder = bestHolderOf(keys, slot);
    const where = holder === null ? '' : ' from the primary';
    const found = `${slot}: its consumer cannot get the changes since ${formatLsn(from)}${where} (${why})`;
    const ifUnwanted = droppedSlotHint(keys, slot, lost);
    const fix =
      holder === null ? withoutCopyHint(keys, afterLoss(slot, ifUnwanted)) : withCopyHint(keys, holder, ifUnwanted);
    return { ...ofCluster('lost slot', 'error', found, fix), code: 'changes_lost', names: [slot], isCritical: true };
  });
}

/** Undefined = nobody has dropped the slot, or its loss has no ID. */
function droppedSlotHint(keys: ClusterKeys, slot: string, lost: LostSlot): Hint | undefined {
  const undeclare = hint`If the slot was dropped on purpose, remove any declaration of it`;
  if (isDropAcknowledged(keys, slot, lost)) return undeclare;
  const id = lost.why === droppedOnPrimary ? newestLossOf(keys, slot) : null;
  return id === null ? undefined : hint`${undeclare}, and ${step.acknowledgeLoss(id)}`;
}

function bestHolderOf(keys: ClusterKeys, slot: string): string | null {
  const holders = lastCopiesOf(keys, slot);
  const best = rankingIn(keys).order.find(({ name, isSuperseded }) => holders.includes(name) && !isSuperseded);
  return best?.name ?? null;
}

/** Recreating the slot replaces every copy. Without a leader the standbys may not report theirs, and nothing can be recreated. */
function withoutCopyHint(keys: ClusterKeys, repair: Hint): Advice {
  if (leaderName(keys) === null) return 'first restore the primary';
  const promoted = promotedIn(keys);
  if (promoted !== null) return `wait until ${inProse(promoted)} is the leader`;
  const { order, unheard } = rankingIn(keys);
  const silent = new Set([...unheard, ...order].filter(({ state }) => state !== 'running').map(({ name }) => name));
  if (silent.size === 0) return repair;
  const names = listed([...silent].sort().map(inProse));
  const unlessDropped = mayDropFailoverSlots(keys)
    ? ' Patroni 5.0 drops it on a former primary if it has the failover option, so save that data directory first.'
    : '';
  return hint`If possible, first bring back ${names} as a standby, which may still have a copy.${unlessDropped} ${repair}`;
}

/** It has only the next step. The steps that give up the copy are in the runbook, so that nobody takes them while waiting. */
function withCopyHint(keys: ClusterKeys, holder: string, ifUnwanted: Hint | undefined): Hint {
  const version = keys.members.get(holder)?.value?.extras?.serverVersionNum ?? 0;
  const doubt = majorOf(version) < marksConflictsSince ? ', unless VACUUM has removed catalog rows that it needs' : '';
  const copy = `${inProse(holder)} still has a copy, from which the consumer can resume after a switchover${doubt}`;
  const advice = hint`${copy}. Keep the consumer stopped until then. ${nextStepTo(keys, holder)}. To give up the copy instead, see \`slotkeeper explain changes_lost\``;
  return ifUnwanted === undefined ? advice : hint`${advice}. ${ifUnwanted}`;
}

function nextStepTo(keys: ClusterKeys, holder: string): Advice {
  const leader = leaderName(keys);
  const member = keys.members.get(holder)?.value;
  if (leader === null || member == null) return 'first restore the primary';
  const hasFollowed = member.timeline === keys.members.get(leader)?.value?.timeline;
  const hasCaughtUp = positionInFailover(keys, holder, member) === everything;
  if (hasFollowed && hasCaughtUp) return readyOthersFirst(keys, holder) ?? handoverTo(keys, leader, holder);
  const repoint = repointHint(keys, holder, member.extras?.upstream ?? null);
  return repoint === null ? `wait until ${inProse(holder)} streams and has caught up` : hint`first ${repoint}`;
}

/** The switchover must not save one slot at the cost of another. Null = it would harm none. */
function readyOthersFirst(keys: ClusterKeys, holder: string): string | null {
  const atRisk = slotsOn(keys, holder).filter((found) => !isHarmless(found) && !onlyStalls(found));
  if (atRisk.length === 0) return null;
  const names = listed(atRisk.map(({ slot }) => slot));
  return `first make ${names} ready on ${inProse(holder)}, because a switchover now could lose changes there`;
}

/** In synchronous mode a switchover is limited to synchronous standbys. A failover also stops a running leader in order. */
function handoverTo(keys: ClusterKeys, leader: string, standby: string): Hint {
  const name = patroniNameOf(keys, standby);
  const needsFailover = needsSyncStandby(keys, configIn(keys)) && !isSyncStandby(keys, name);
  if (promotesItself(keys)) return needsFailover ? step.failover(null, standby, false) : step.switchover(standby);
  if (isBesidePatroni(keys)) return needsFailover ? step.patroniFailover(null, name) : step.patroniSwitchover(name);
  return hint`${step.demote(leader, standby)}, then ${step.promote(standby)}`;
}
