// From 5.0 on, Patroni can keep `synchronized_standby_slots` equal to its synchronous standbys. With `ha: manage` nothing
// does that, so consumers would begin to get ahead of the standbys unless slotkeeper's own gate takes its place.
import { truthOf } from '../base/truth.ts';
import { type ConfigDocument, namesSourceCluster } from '../domain/config-document.ts';
import { child, isAbsent, ownValue, type Place, valueAt } from './field.ts';

export const patroniGateKey = 'manage_synchronized_standby_slots';

const ownGate = ['failover_slots', 'standby_slot_names'];

/** Whether Patroni chooses synchronous standbys. In a standby cluster it never does. */
export function isSynchronousInPatroni(document: ConfigDocument): boolean {
  const mode = ownValue(document, 'synchronous_mode');
  const isAsked = truthOf(mode) === true || (typeof mode === 'string' && mode.toLowerCase() === 'quorum');
  return isAsked && !namesSourceCluster(document);
}

/** Patroni obeys the setting only in synchronous mode, and only if its members stream through slots. */
export function asksForPatroniGate(document: ConfigDocument): boolean {
  const useSlots = valueAt(document, ['postgresql', 'use_slots']);
  const hasSlots = useSlots === undefined || truthOf(useSlots) === true;
  return isSynchronousInPatroni(document) && hasSlots && truthOf(ownValue(document, patroniGateKey)) === true;
}

/** For `ha: manage`. Any value of slotkeeper's own setting, also an empty one, is the operator's decision. */
export function reportLostGate(document: ConfigDocument, place: Place): void {
  if (!asksForPatroniGate(document) || !isAbsent(valueAt(document, ownGate))) return;
  place.report({
    kind: 'unused',
    path: child(place, patroniGateKey).path,
    found: null,
    allowed: `${ownGate.join('.')} instead`,
    note: 'only Patroni has it, so with ha: manage consumers can receive changes that a failover loses',
    replacement: { path: ownGate.join('.'), value: 'all' },
  });
}
