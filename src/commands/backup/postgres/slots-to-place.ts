import { formatLsn } from '../../../domain/lsn.ts';
import type { SlotState } from '../../../postgres/files/slot-file.ts';
import type { UnrestorableSlot } from '../../../slots/postgres/backup/slot-backup.ts';
import type { RestoredWal } from './restored-wal.ts';
import type { SlotOutcome } from './try-slots.ts';

interface NotedSlot {
  readonly name: string;
  readonly state: Pick<SlotState, 'restartLsn' | 'confirmedFlushLsn'>;
}

/** Which slots of the backup can be placed into the restored data, and why the others are lost. */
export async function slotsToPlace<Slot extends NotedSlot>(
  { slots, lost }: { readonly slots: readonly Slot[]; readonly lost: readonly UnrestorableSlot[] },
  wal: Pick<RestoredWal, 'end' | 'bring'>,
): Promise<{ readonly usable: readonly Slot[]; readonly missing: readonly SlotOutcome[] }> {
  const usable: Slot[] = [];
  const missing: SlotOutcome[] = lost.map(({ name, ...how }) => ({ slot: name, waiting: null, ...how }));
  for (const slot of slots) {
    const { restartLsn, confirmedFlushLsn: position } = slot.state;
    const why =
      position > wal.end
        ? `its consumer was at ${formatLsn(position)}, beyond the restored data`
        : await wal.bring(restartLsn);
    if (why === null) usable.push(slot);
    else missing.push({ slot: slot.name, position, waiting: null, why });
  }
  return { usable, missing };
}
