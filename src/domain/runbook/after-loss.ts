/** The slot must exist before the snapshot is taken. Otherwise the changes in between reach neither. */
export const afterLoss =
  'Stop the consumer and run `slotkeeper recreate-slot <slot>`, with `--database` and `--plugin` if the slot is neither declared nor on the primary. Only then take a new snapshot for the consumer. If the slot is not needed, remove any declaration of it; the loss is then reported for 24 hours. To end that sooner, recreate the slot first, and then remove it or drop it on the primary.';
