import { equal } from '../../base/equal.ts';
import { currentStatus } from '../../cluster/members.ts';
import { leaderName, noKeys } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import { isOnLastCopy, type SlotVerdict } from '../../domain/slot.ts';
import { findSlot, ownUpstream } from '../../turn/select.ts';
import type { SlotsBeforePromotion, View } from '../../turn/view.ts';
import { afterAdvance, unlessOvertaken } from './advanced-copy.ts';
import { hasLostSnapshot, lossOf, missingSnapshot } from './decodable.ts';
import { withEvidence, withoutPastObstacle } from './evidence.ts';
import { isOtherIdentity } from './first-positions.ts';
import { refutationOf } from './last-copy.ts';

/**
 * A standby's remembered verdicts after another look. Without a leader they cannot be renewed, and `ready` or `last_copy` holds
 * only for the copy that it was given for: that copy may have been dropped or invalidated, have lost a file or failed a drill,
 * have been advanced, or have gone with the data. File permissions, the limit on its WAL and the standby list can change either way.
 */
export function verdictsAfterLook(view: View, look: ServerLook): SlotsBeforePromotion | null {
  const { asStandby: remembered } = view.memory;
  const before = view.local.look;
  if (remembered === null) return null;
  const isDrilled = before?.role === 'standby' && !equal(before.drills, look.drills);
  const checked = (last: SlotVerdict): SlotVerdict => {
    const found = withoutPastObstacle(unlessOvertaken(view, look, last), look);
    const isUsable = found.verdict.kind === 'ready' || isOnLastCopy(found);
    if (found.type !== 'logical' || !isUsable) return found;
    const was = before === null ? undefined : findSlot(before, found.slot);
    const copy = findSlot(look, found.slot);
    if (copy?.type !== 'logical')
      return { ...found, position: null, verdict: { kind: 'not_ready', reason: { code: 'not_here', cause: null } } };
    // While the server changes its timeline, WAL files are renamed.
    const loss = lossOf(look.timeline === remembered.timeline ? copy : { ...copy, walOnDisk: null });
    if (loss !== null) return { ...found, verdict: loss };
    if (hasLostSnapshot(view.ledger, copy))
      return { ...found, verdict: { kind: 'not_ready', reason: missingSnapshot(copy) } };
    if (was?.type === 'logical' && isOtherIdentity(was.identity, copy.identity))
      return { ...found, verdict: { kind: 'not_ready', reason: { code: 'protection_not_confirmed' } } };
    const refutation = isOnLastCopy(found) ? refutationOf(view, look, copy) : null;
    if (refutation !== null) return { ...found, verdict: { kind: 'lost', reason: refutation } };
    const moved = afterAdvance(view, look, found);
    return withEvidence(moved, view, look, { reads: found !== last, drills: isDrilled || found !== last });
  };
  return { ...remembered, verdicts: remembered.verdicts.map(checked) };
}

/**
 * The verdicts for the record of a promotion. Patroni may point a standby to the winner of its election while a dead leader's key is
 * still there, and promote it if the winner gives up. That link cannot be verified. But until the leader publishes more WAL, a copy
 * that was ready under it stays so, as it would without a leader.
 */
export function verdictsToRemember(
  view: View,
  look: ServerLook,
  verdicts: readonly SlotVerdict[],
): Pick<SlotsBeforePromotion, 'verdicts' | 'directOptime'> {
  const keys = view.consul.keys ?? noKeys;
  const optime = currentStatus(keys)?.optime;
  if (optime === undefined) return { verdicts };
  if (ownUpstream(view) === leaderName(keys)) return { verdicts, directOptime: optime };
  const before = view.memory.asStandby;
  if (before?.directOptime !== optime || before.timeline !== look.timeline) return { verdicts };
  const wereReady = new Map(
    before.verdicts.filter(({ verdict }) => verdict.kind === 'ready').map((was) => [was.slot, was]),
  );
  const kept = verdicts.map((found) => {
    const was = found.verdict.kind === 'ready' ? undefined : wereReady.get(found.slot);
    return was === undefined ? found : withEvidence(was, view, look, { reads: true, drills: true });
  });
  return { verdicts: kept, directOptime: optime };
}
