import { type DrillResult, isFailed, type SlotDrill } from '../../domain/drill.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { foreignGateFix } from '../../plan/slots/standby-gate-problems.ts';
import { notUsable } from '../../postgres/drill/findings.ts';
import { findSlot } from '../../view/select.ts';
import { blockAfterPromotion } from '../../view/slots/foreign-gate.ts';
import type { View } from '../../view/view.ts';

/**
 * The result with what the standby list would do to consumers. The throw-away server cannot show that, because no standby follows
 * it. `stored` leaves those slots out: their verdicts report the list for as long as it is set, and their copies are not broken.
 */
export function withGateBlocks(result: DrillResult, view: View): Readonly<Record<'shown' | 'stored', DrillResult>> {
  const { look } = view.local;
  const blocked = (found: SlotDrill): SlotDrill | null => {
    const copy = look === null ? undefined : findSlot(look, found.slot);
    if (look === null || copy?.type !== 'logical' || isFailed(found)) return null;
    const block = blockAfterPromotion(view, look, copy);
    return block === null ? null : notUsable(found.slot, sentenceOf(block), foreignGateFix(look, block));
  };
  return {
    shown: { ...result, slots: result.slots.map((found) => blocked(found) ?? found) },
    stored: { ...result, slots: result.slots.filter((found) => blocked(found) === null) },
  };
}
