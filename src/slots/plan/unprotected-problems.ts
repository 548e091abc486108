import { listed } from '../../base/listed.ts';
import { step } from '../../domain/hints/steps.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { mostSlots } from '../../domain/slot-limit.ts';
import type { View } from '../../turn/view.ts';
import { howToDeclare, slotsOverLimit, unprotectedSlots } from '../view/unprotected.ts';

/** Many consumers create their slot themselves, so no configuration tells the standbys to follow it. */
export function unprotectedProblems(view: View, look: ServerLook): readonly Problem[] {
  const tooMany = limitProblems(view, look);
  if (tooMany.length > 0) return tooMany;
  return unprotectedSlots(view, look).map((slot) => {
    const { command, restarts } = howToDeclare(view, look, slot);
    return {
      code: 'slot_unprotected',
      subject: slot.name,
      severity: 'warning',
      what: `the slot ${slot.name} is not protected: no standby has it, and the next failover loses it`,
      fix:
        view.config === null
          ? 'repair the cluster configuration first, with `slotkeeper edit-config`'
          : step.declareSlot(command, restarts),
    };
  });
}

/** One problem for all slots that are not followed because there are too many. */
function limitProblems(view: View, look: ServerLook): readonly Problem[] {
  const names = [...slotsOverLimit(view, look)];
  if (names.length === 0) return [];
  return [
    {
      code: 'too_many_slots',
      severity: 'error',
      what: `slotkeeper protects at most ${mostSlots} logical slots; the next failover loses ${listed(names, 'and', 5)}`,
      fix: hints.too_many_slots,
    },
  ];
}
