import type { LostSlot } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Recreation } from '../../domain/slot-requests.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { wantedLost } from './status.ts';

/** Whether an operator has accepted this loss: with `slotkeeper recreate-slot`, or in advance with `recreate_lost` (S3). */
export function mayRecreate(view: View, name: string, { from }: LostSlot): boolean {
  return (
    configOf(view)?.failoverSlots.recreateLost === true ||
    view.consul.keys?.slotRequests?.value?.recreate.get(name)?.from === from
  );
}

/** The open requests for lost slots that the configuration does not declare. */
export function undeclaredRecreations(view: View, look: ServerLook): readonly (readonly [string, Recreation])[] {
  const requests = [...(view.consul.keys?.slotRequests?.value?.recreate ?? [])].filter(
    ([name]) => view.config?.slots.has(name) === false,
  );
  if (requests.length === 0) return [];
  const lost = wantedLost(view, look);
  return requests.filter(([name, { from }]) => lost.get(name)?.from === from);
}
