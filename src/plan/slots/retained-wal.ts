import { sizeText } from '../../base/size.ts';
import type { Problem } from '../../domain/problem.ts';
import { positionOf, type ServerLook } from '../../domain/server.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import { physicalSlots } from '../../view/select.ts';
import type { View } from '../../view/view.ts';

/** For a member that reports that it cannot stream. */
const brokenBytes = 64n * 2n ** 20n;
/** For any other slot. This is more than a failover skips. */
const unusedBytes = 2n * 2n ** 30n;

/** Unused physical slots that retain much WAL. `member_slots_ttl` does not limit the slot of a member whose agent runs. */
export function retainedWalProblems({ consul }: View, look: ServerLook): readonly Problem[] {
  const end = positionOf(look) ?? 0n;
  return physicalSlots(look).flatMap(({ name, active, restartLsn, invalidation }): readonly Problem[] => {
    const bytes = end - (restartLsn ?? end);
    if (active || invalidation !== undefined || bytes < brokenBytes) return [];
    const [broken] =
      [...(consul.keys?.members ?? [])].find(
        ([member, { value }]) =>
          slotNameFromMemberName(member) === name && value?.extras?.problems.includes('no_stream') === true,
      ) ?? [];
    if (broken === undefined && bytes < unusedBytes) return [];
    const what = `the unused physical slot ${name} holds ${sizeText(bytes)} of WAL`;
    const fix =
      broken === undefined
        ? 'start its standby, remove the slot, or set max_slot_wal_keep_size'
        : `repair replication on ${broken}, which reports no_stream`;
    return [{ code: 'idle_slot_wal', subject: name, severity: 'warning', what, fix }];
  });
}
