import { equal } from '../../base/equal.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type SlotVerdict } from '../../domain/slot.ts';
import { findSlot } from '../select.ts';
import type { SlotsBeforePromotion, View } from '../view.ts';
import { withForeignGate, withoutPastObstacle, withUnreadableFile } from './copy-obstacles.ts';
import { isOtherIdentity } from './first-positions.ts';
import { withLastDrill } from './last-drill.ts';

/**
 * A standby's remembered verdicts after another look. Without a leader they cannot be renewed, and `ready` holds only for the
 * copy that it was given for: that copy may have been dropped or invalidated, have failed a drill, or have gone with the data.
 * File permissions and the standby list can change either way.
 */
export function verdictsAfterLook(view: View, look: ServerLook): SlotsBeforePromotion | null {
  const { asStandby: remembered, lastStatus } = view.memory;
  const before = view.local.look;
  if (remembered === null) return null;
  const isDrilled = before?.role === 'standby' && !equal(before.drills, look.drills);
  const checked = (last: SlotVerdict): SlotVerdict => {
    const found = withoutPastObstacle(last, look);
    if (found.type !== 'logical' || found.verdict.kind !== 'ready') return found;
    const [was, copy] = [before === null ? undefined : findSlot(before, found.slot), findSlot(look, found.slot)];
    if (copy?.type !== 'logical')
      return { ...found, position: null, verdict: { kind: 'not_ready', reason: { code: 'not_here', cause: null } } };
    const by = invalidationOf(copy);
    if (by !== null) return { ...found, verdict: { kind: 'lost', reason: { code: 'invalidated', on: 'here', by } } };
    if (was?.type === 'logical' && isOtherIdentity(was.identity, copy.identity))
      return { ...found, verdict: { kind: 'not_ready', reason: { code: 'protection_not_confirmed' } } };
    const read = withUnreadableFile(found, look);
    return withForeignGate(isDrilled || found !== last ? withLastDrill(read, look, lastStatus) : read, view, look);
  };
  return { ...remembered, verdicts: remembered.verdicts.map(checked) };
}
