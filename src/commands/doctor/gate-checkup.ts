import { strictPlaceholder } from '../../domain/synchronous.ts';
import { isGateOfPatroni, patroniGateProblems } from '../../slots/plan/standby-gate-problems.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { Finding } from './checkup.ts';

/** The list that Patroni keeps for `manage_synchronized_standby_slots`, unless a problem of this primary already describes it. */
export function patroniGateFindings(view: View): readonly Finding[] {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || !isGateOfPatroni(view) || patroniGateProblems(view, look).length > 0) return [];
  return [
    {
      member: view.self.name,
      subject: 'synchronized_standby_slots',
      ...findingOn(look.settings.synchronizedStandbySlots ?? []),
    },
  ];
}

function findingOn(listed: readonly string[]): Pick<Finding, 'state' | 'found' | 'fix'> {
  if (listed.length === 0)
    return {
      state: 'warning',
      found: 'it lists no standby although manage_synchronized_standby_slots is on, so consumers do not wait',
      fix: 'check that a synchronous standby streams, and that PostgreSQL is 17 or later and Patroni 5.0 or later; or set failover_slots.standby_slot_names',
    };
  if (listed.includes(strictPlaceholder))
    return {
      state: 'warning',
      found: 'Patroni has no synchronous standby in strict mode, so commits and consumers wait',
      fix: 'start a standby that can become synchronous',
    };
  return { state: 'ok', found: listed.join(', '), fix: null };
}
