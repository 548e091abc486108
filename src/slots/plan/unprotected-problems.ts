import { step } from '../../domain/hints/steps.ts';
import type { Problem } from '../../domain/problem.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { View } from '../../turn/view.ts';
import { protectionOf, unprotectedSlots } from '../view/unprotected.ts';
import { limitProblems } from './limit-problems.ts';

/** Many consumers create their slot themselves, so no configuration tells the standbys to follow it. */
export function unprotectedProblems(view: View, look: ServerLook): readonly Problem[] {
  const tooMany = limitProblems(view, look);
  if (tooMany.length > 0) return tooMany;
  return unprotectedSlots(view, look).map((slot) => {
    const { command, restarts } = protectionOf(view, look, slot);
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
