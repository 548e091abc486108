import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { Finding } from './checkup.ts';

/**
 * Whether Patroni's `manage_synchronized_standby_slots` has an effect. A Patroni without that setting ignores it silently, and
 * its development builds have no version of their own, so only the primary's list shows it.
 */
export function patroniGateFindings(view: View): readonly Finding[] {
  const look = freshLook(view.local);
  const config = configOf(view);
  if (look?.role !== 'primary' || config?.patroni == null || config.patroniKeepsGate !== true) return [];
  if (config.failoverSlots.standbySlotNames !== null) return [];
  const finding = { member: view.self.name, subject: 'synchronized_standby_slots' };
  const listed = look.settings.synchronizedStandbySlots ?? [];
  if (listed.length > 0) return [{ ...finding, state: 'ok', found: listed.join(', '), fix: null }];
  return [
    {
      ...finding,
      state: 'warning',
      found: 'it lists no standby although manage_synchronized_standby_slots is on, so consumers do not wait',
      fix: 'check that a synchronous standby streams, and that PostgreSQL is 17 or later and Patroni newer than 4.1; or set failover_slots.standby_slot_names',
    },
  ];
}
