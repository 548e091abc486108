import { listed } from '../../base/listed.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { mostSlots } from '../../domain/slot-limit.ts';
import type { View } from '../../turn/view.ts';
import { slotsOverLimit } from '../view/unprotected.ts';

/** One problem for all slots that are not followed because there are too many. */
export function limitProblems(view: View, look: ServerLook): readonly Problem[] {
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
