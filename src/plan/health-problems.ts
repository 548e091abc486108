import { shell, typed } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { mostNames } from '../cluster/concern.ts';
import { outlookOf } from '../cluster/outlook.ts';
import type { Problem } from '../domain/problem.ts';
import { positionOf, type ServerTrouble } from '../domain/server.ts';
import { confirmedFault, lockedOutAfterMs, lockedOutMs } from '../view/health.ts';
import { freshLook, holdsLeader, logicalSlots } from '../view/select.ts';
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
  if (contact.kind !== 'broken' || lockedOutMs(view) < lockedOutAfterMs)
    return [...newLoginProblems(view), ...shutdownProblems(view)];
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

function newLoginProblems({ local }: View): readonly Problem[] {
  const refusal = freshLook(local)?.refusesNewLogins;
  if (refusal === undefined) return [];
  return [
    {
      code: 'login_refused',
      severity: 'warning',
      what: `the agent's open session works, but PostgreSQL refuses a new one, which it needs for slots and after a restart: ${refusal}`,
      fix: loginFix('refused'),
    },
  ];
}

const longShutdownMs = 10_000;

/**
 * A shutdown waits until each logical consumer has confirmed all that it was sent. The server refuses queries by then, so the last
 * poll is all that is known. When slotkeeper stops a server that it manages, it ends those connections itself.
 */
function shutdownProblems({ self, running, local: { look, health } }: View): readonly Problem[] {
  const isLong = health.fault?.kind === 'closed' && health.checkedAtMs - health.fault.sinceMs >= longShutdownMs;
  const isOurs = self.ha === 'manage' && (running.has('server') || running.has('fence'));
  if (!isLong || isOurs || look === null) return [];
  const streamed = new Set(look.replication.map(({ slotName }) => slotName));
  const active = logicalSlots(look)
    .filter(({ name }) => streamed.has(name))
    .toSorted((a, b) => Number((a.confirmedFlushLsn ?? 0n) - (b.confirmedFlushLsn ?? 0n)));
  if (active.length === 0) return [];
  const behind = active.filter(({ confirmedFlushLsn }) => (confirmedFlushLsn ?? 0n) < (positionOf(look) ?? 0n));
  const names = (behind.length > 0 ? behind : active).map(({ name }) => name);
  const slots = `slots that were last active${behind.length > 0 ? ' and behind' : ''}: ${listed(names, 'and', mostNames)}`;
  return [
    {
      code: 'server_stop_failed',
      subject: 'consumers',
      severity: 'warning',
      what: `PostgreSQL is still shutting down, and a shutdown waits for logical consumers to confirm all changes; ${slots}`,
      fix: 'stop each consumer that is still connected, or make it confirm; if none is, see the PostgreSQL log',
    },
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
