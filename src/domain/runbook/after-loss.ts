/** The slot must exist before the snapshot is taken. Otherwise the changes in between reach neither. */
export const afterLoss =
  'Stop the consumer and run `slotkeeper recreate-slot <slot>`. Only then take a new snapshot for the consumer. If the slot is not needed, remove it from the configuration.';
