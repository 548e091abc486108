import { hint, type Hint } from '../hints/hint.ts';
import { step } from '../hints/steps.ts';

/** The slot must exist before the snapshot is taken. Otherwise the changes in between reach neither. */
export function afterLoss(slot = '<slot>', ifUnwanted: Hint = endUnwantedSlot(slot)): Hint {
  return hint`Stop the consumer and ${step.recreateSlot(slot)}, with \`--database\` and \`--plugin\` if the slot is neither declared nor on the primary. Only then take a new snapshot for the consumer. Acknowledge the loss last; recreating the slot prints the command. ${ifUnwanted}.`;
}

function endUnwantedSlot(slot: string): Hint {
  return hint`If the slot is no longer needed, end the report in this order: remove any declaration of it, ${step.recreateUnknownSlot(slot)}, ${step.dropOnPrimary(slot)}, and acknowledge the loss`;
}

/** What an operator does about a gap of a slot that works again. */
export function afterGap(id: number | string = '<id>'): Hint {
  return hint`Take a new snapshot for each consumer, or backfill the ranges in \`slotkeeper slots --history\`. Then ${step.acknowledgeLoss(id)}.`;
}

/** What an operator does about a lost table synchronization slot. */
export function afterTableSyncLoss(slot: string): Hint {
  return hint`if the table is stuck, first save any rows that come from elsewhere, because this has it copied again; in the subscription's database, ${step.copyTableAgain(slot)}; then ${step.recreateSlot(slot)}, which prints any further step to end this report`;
}
