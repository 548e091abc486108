import { type DrillResult, isFailed, type SlotDrill } from '../../domain/drill.ts';
import { textOf } from '../../domain/hints/hint.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { foreignGateFix } from '../../slots/plan/standby-gate-problems.ts';
import { blockAfterPromotion } from '../../slots/view/foreign-gate.ts';
import { findSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { notUsableNow } from './postgres/findings.ts';

/** The result with what the standby list would do to consumers. The throw-away server cannot show that, because no standby follows it. */
export function withGateBlocks(result: DrillResult, view: View): DrillResult {
  const { look } = view.local;
  const blocked = (found: SlotDrill): SlotDrill | null => {
    const copy = look === null ? undefined : findSlot(look, found.slot);
    if (look === null || copy?.type !== 'logical' || isFailed(found)) return null;
    const block = blockAfterPromotion(view, look, copy);
    return block === null
      ? null
      : notUsableNow(found.slot, sentenceOf(block), textOf(foreignGateFix(view, look, block)));
  };
  return { ...result, slots: result.slots.map((found) => blocked(found) ?? found) };
}
