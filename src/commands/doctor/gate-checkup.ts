import { listedNames } from '../../domain/commit-rule.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { ServerLook } from '../../domain/server.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import { strictPlaceholder } from '../../domain/synchronous.ts';
import { ungatedSlots } from '../../slots/plan/standby-gate-problems.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { Finding } from './checkup.ts';

/**
 * Whether Patroni's `manage_synchronized_standby_slots` has an effect. A Patroni before 5.0 ignores it silently, and a value from
 * `ALTER SYSTEM` overrides Patroni's, so only the primary's list shows it.
 */
export function patroniGateFindings(view: View): readonly Finding[] {
  const look = freshLook(view.local);
  const config = configOf(view);
  if (look?.role !== 'primary' || config?.patroni == null || config.patroniKeepsGate !== true) return [];
  if (config.failoverSlots.standbySlotNames !== null) return [];
  const finding = { member: view.self.name, subject: 'synchronized_standby_slots' };
  const listed = look.settings.synchronizedStandbySlots ?? [];
  const flaw = flawOfList(look, listed) ?? flawOfSlots(view, look);
  if (flaw === null) return [{ ...finding, state: 'ok', found: listed.join(', '), fix: null }];
  return [{ ...finding, state: 'warning', ...flaw }];
}

interface Flaw {
  readonly found: string;
  readonly fix: Advice | null;
}

/** Patroni writes the list together with `synchronous_standby_names`, so both name the same standbys. */
function flawOfList({ settings }: ServerLook, listed: readonly string[]): Flaw | null {
  if (listed.length === 0)
    return {
      found: 'it lists no standby although manage_synchronized_standby_slots is on, so consumers do not wait',
      fix: 'check that a synchronous standby streams, and that PostgreSQL is 17 or later and Patroni 5.0 or later; or set failover_slots.standby_slot_names',
    };
  if (listed.includes(strictPlaceholder))
    return {
      found: 'Patroni has no synchronous standby in strict mode, so commits and consumers wait',
      fix: 'start a standby that can become synchronous',
    };
  const lacking = listedNames(settings.synchronousStandbyNames)
    .filter((name) => name !== '*' && name !== strictPlaceholder)
    .filter((name) => !listed.includes(slotNameFromMemberName(name)));
  if (lacking.length === 0) return null;
  return {
    found: `it lists ${listed.join(', ')}, so consumers do not wait for these synchronous standbys: ${lacking.join(', ')}`,
    fix: 'check that Patroni is 5.0 or later, and that ALTER SYSTEM has not set synchronized_standby_slots; or set failover_slots.standby_slot_names',
  };
}

function flawOfSlots(view: View, look: ServerLook): Flaw | null {
  const [problem] = ungatedSlots(view, look);
  return problem === undefined ? null : { found: problem.what, fix: problem.fix };
}
