import { shell, typed } from '../base/command.ts';
import { outlookOf } from '../cluster/outlook.ts';
import type { Problem } from '../domain/problem.ts';
import type { ServerTrouble } from '../domain/server.ts';
import { confirmedFault, lockedOutAfterMs, lockedOutMs } from '../view/health.ts';
import { holdsLeader } from '../view/select.ts';
import type { View } from '../view/view.ts';
import { modeOf } from './advice.ts';
import { lockedOutSyncProblems } from './lead/locked-out-sync.ts';

/** Reports a broken server, and a working one that the agent cannot query. */
export function healthProblems(view: View): readonly Problem[] {
  const fault = confirmedFault(view.local);
  if (fault !== null && fault.kind !== 'closed') {
    const fix = `check this host's storage and processes${replacement(view)}`;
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
      fix: loginFix(view.local.trouble),
    },
    ...lockedOutSyncProblems(view),
  ];
}

function replacement(view: View): string {
  const { keys } = view.consul;
  if (keys === null || !holdsLeader(view)) return '';
  const { scope } = view.self;
  const mode = modeOf(view);
  if (mode === 'beside') return `; to replace this leader at once, run ${typed(shell`patronictl failover ${scope}`)}`;
  if (mode !== 'manage') return '; to replace this primary, stop it and promote a standby';
  const { successor } = outlookOf(keys);
  return successor === null
    ? ''
    : `; to replace this leader at once, run ${typed(shell`slotkeeper failover ${scope} --candidate ${successor}`)}`;
}

/** Only a server that has answered can have refused the login. */
function loginFix(trouble: ServerTrouble | null): string {
  if (trouble === 'timeout')
    return "the server does not answer in time: check its load, its storage, and locks that block the agent's queries";
  if (trouble === 'not_running')
    return "correct postgresql.listen in the agent's file and restart the agent, or correct the server's listen_addresses and port";
  const what =
    trouble === 'refused'
      ? "pg_hba.conf, the role, the connection limit, or postgresql.authentication in the agent's file"
      : "the password or the TLS settings under postgresql.authentication in the agent's file";
  return `fix that error, for example ${what}; after changing that file, run \`slotkeeper reload\``;
}
