import type { Problem } from '../domain/problem.ts';
import { confirmedFault, lockedOutAfterMs, lockedOutMs } from '../view/health.ts';
import type { View } from '../view/view.ts';
import { lockedOutSyncProblems } from './lead/locked-out-sync.ts';

/** Reports a broken server, and a working one that the agent cannot query. */
export function healthProblems(view: View): readonly Problem[] {
  const fault = confirmedFault(view.local);
  if (fault !== null && fault.kind !== 'closed') {
    const fix =
      "check this host's storage and processes; on a leader, `slotkeeper failover --force` replaces it at once";
    return [
      { code: 'server_broken', severity: 'error', what: `PostgreSQL cannot serve clients: ${fault.detail}`, fix },
    ];
  }
  const { contact } = view.local;
  if (contact.kind !== 'broken' || lockedOutMs(view) < lockedOutAfterMs) return [];
  return [
    {
      code: 'login_refused',
      severity: 'error',
      what: `PostgreSQL accepts connections, but the agent cannot query it, so slots are not maintained here: ${contact.why}`,
      fix: "correct pg_hba, the role, or postgresql.authentication in the agent's file, then run `slotkeeper reload`",
    },
    ...lockedOutSyncProblems(view),
  ];
}
