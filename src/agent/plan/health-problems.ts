import { listed } from '../../base/listed.ts';
import { mostNames } from '../../cluster/concern.ts';
import { outlookOf } from '../../cluster/outlook.ts';
import { patroniNameOf } from '../../cluster/patroni-election.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { positionOf, type ServerTrouble } from '../../domain/server.ts';
import { lockedOutSyncProblems } from '../../manage/plan/locked-out-sync.ts';
import { confirmedFault, lockedOutAfterMs, lockedOutMs } from '../../turn/health.ts';
import { freshLook, holdsLeader, logicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** Reports a broken server, and a working one that the agent cannot query. */
export function healthProblems(view: View): readonly Problem[] {
  const fault = confirmedFault(view.local);
  if (fault !== null && fault.kind !== 'closed') {
    const fix = brokenFix(view);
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
      fix: hints.login_refused.refused,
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
      fix: hints.server_stop_failed.consumers,
    },
  ];
}

function brokenFix(view: View): Advice {
  const { keys } = view.consul;
  const successor = keys === null || !holdsLeader(view) ? null : outlookOf(keys).successor;
  if (keys === null || successor === null) return hints.server_broken.standby;
  return hints.server_broken.leader(siteOf(view), successor, patroniNameOf(keys, successor));
}

/** Only a server that has answered can have refused the login. */
function loginFix(trouble: ServerTrouble | null): string {
  const { timeout, address, refused, other } = hints.login_refused;
  if (trouble === 'timeout') return timeout;
  if (trouble === 'not_running') return address;
  return trouble === 'refused' ? refused : other;
}
