import { equal } from '../../base/equal.ts';
import { letsWrite } from '../../domain/action-table.ts';
import type { Action } from '../../domain/action.ts';
import type { Guard } from '../../domain/lead.ts';
import type { Lifeline } from '../../postgres/managed-port.ts';

/** Tells the lifeline what to guard. Every action that lets a server accept writes waits until the lifeline knows (L1). */
export interface GuardKeeper {
  /** Passes the newest guard on. Actions that start before the lifeline has confirmed it wait for that. */
  readonly keep: (guard: Guard) => void;
  /** Resolves at once for an action that lets no server accept writes. Rejects when the lifeline can't be reached. */
  readonly ready: (action: Action) => Promise<void>;
}

export function guardKeeper(lifeline: Lifeline | null): GuardKeeper {
  /** Null = unknown. A guard that failed may still come into force, for example when the lifeline is restarted. */
  let kept: Guard | null = { kind: 'none' };
  let inForce: Promise<void> = Promise.resolve();
  return {
    keep: (guard) => {
      if (lifeline === null || equal(guard, kept)) return;
      kept = guard;
      inForce = lifeline.guard(guard);
      inForce.catch(() => {
        // The next turn tries again. A caller that waits for it gets the error.
        if (kept === guard) kept = null;
      });
    },
    ready: async (action) => {
      if (!letsWrite(action)) return;
      await inForce;
    },
  };
}
