/** The slot must exist before the snapshot is taken. Otherwise the changes in between reach neither. */
export const afterLoss =
  "Stop the consumer and run `slotkeeper recreate-slot <slot>`, with `--database` and `--plugin` if the slot is neither declared nor on the primary. Only then take a new snapshot for the consumer. If the slot is no longer needed, end the report in this order: remove any declaration of it, run `slotkeeper recreate-slot <slot> --database postgres --plugin pgoutput`, then run `SELECT pg_drop_replication_slot('<slot>')` on the primary.";
