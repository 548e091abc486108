import { formerSlotName } from './former-names.ts';
import type { ReplicationClient } from './server.ts';
import { slotNameFromMemberName } from './slot.ts';

/** Whether a replication connection uses the member's name or its slot. */
export function isStreamOf(stream: Pick<ReplicationClient, 'applicationName' | 'slotName'>, member: string): boolean {
  return (
    stream.applicationName === member ||
    stream.slotName === slotNameFromMemberName(member) ||
    stream.slotName === formerSlotName(member)
  );
}
