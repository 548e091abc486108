// What would go wrong in a failover although every slot is ready (S2.28, S2.29). These are problems of the member, not verdicts on
// its slots, so that they cost no election its candidate.

import type { LoginRefusal } from '../../domain/consumer-login.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { Site } from '../../domain/hints/site.ts';
import type { Problem } from '../../domain/problem.ts';
import { obstacleText, type PromotionObstacle } from '../../domain/promotion-obstacle.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { excludedBecause } from '../../slots/view/exclusion.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** Twice PostgreSQL's default for how long replay waits for a query. */
const stalledAfterMs = 60_000;

export function failoverProblems(view: View, look: ServerLook): readonly Problem[] {
  if (look.role !== 'standby') return checkProblems(look);
  if (view.self.tags.nofailover) return [];
  const obstacles = (look.promotionObstacles ?? []).map((obstacle): Problem => ({
    code: 'not_promotable',
    subject: 'setting' in obstacle ? obstacle.setting : obstacle.kind,
    severity: 'error',
    what: `this standby is not fit for a promotion: ${obstacleText(obstacle)}`,
    fix: obstacleFix(view, obstacle),
  }));
  const refusals = excludedBecause(view) === null ? (look.loginRefusals ?? []) : [];
  const logins = refusals.map((refusal) => loginProblem(siteOf(view), refusal));
  return [...obstacles, ...replayProblems(view, look), ...logins, ...checkProblems(look)];
}

function checkProblems({ unmadeChecks = [] }: ServerLook): readonly Problem[] {
  return unmadeChecks
    .filter(({ cause }) => cause === 'keeps_failing')
    .map(({ subject, why }) => ({
      code: 'check_fails',
      subject,
      severity: 'warning',
      what: `the check of the ${subject} keeps failing, so it is unknown whether a failover would succeed: ${why}`,
      fix: hints.check_fails,
    }));
}

function obstacleFix(view: View, obstacle: PromotionObstacle): Advice {
  const [fixes, site] = [hints.not_promotable, siteOf(view)];
  switch (obstacle.kind) {
    case 'limit':
      return view.memory.lead.configured.pendingRestart.has(obstacle.setting)
        ? hints.pending_restart(site)
        : fixes.limit(site, obstacle.setting, obstacle.needed);
    case 'recovery_target':
      return fixes.target(site, obstacle.setting);
    case 'command':
      return fixes.command(site, obstacle.setting);
    case 'missing':
      if (obstacle.path.startsWith('pg_tblspc/')) return fixes.tablespace(site);
      if (obstacle.path === 'standby.signal') return fixes.signal;
      if (obstacle.path === 'global/pg_control') return fixes.control(site);
      return obstacle.path === 'postmaster.pid' ? fixes.pidFile(site) : fixes.file(site);
    case 'catalogs':
      return fixes.catalogs(site);
    case 'disk':
    case 'denied':
      return fixes[obstacle.kind];
  }
}

function replayProblems({ memory, nowMs }: View, { replayPaused, settings }: ServerLook): readonly Problem[] {
  const isHeld = replayPaused || settings.delaysReplay === true;
  if (isHeld || nowMs - (memory.lead.backlog?.movedAtMs ?? nowMs) < stalledAfterMs) return [];
  return [
    {
      code: 'replay_stalled',
      severity: 'warning',
      what: 'replay has not advanced for a minute, although this standby has received more WAL; a promotion must replay it first',
      fix: hints.replay_stalled,
    },
  ];
}

function loginProblem(site: Site, refusal: LoginRefusal): Problem {
  const { slot, role, database, address, isTls, method } = refusal.login;
  const login = `role ${role} in database ${database} from ${address ?? 'a Unix socket'}${isTls ? ' with TLS' : ''}`;
  const fixes = hints.consumer_not_admitted;
  const sameLine = fixes.rule(site);
  const [why, fix] = (
    {
      role: ['the role may not log in to that database for replication', fixes.role(site, role, database)],
      password: [
        'pg_hba.conf requires a password here, and the role has none or it has expired',
        fixes.password(site, role),
      ],
      listen_addresses: ['this standby listens only on loopback addresses', fixes.listen(site)],
      wal_sender_timeout: ['wal_sender_timeout is below one second here, which ends its stream at once', fixes.timeout],
      ssl: ['this standby does not offer TLS', fixes.ssl],
      pg_hba_changed: [
        'pg_hba.conf has changed here since the last reload, and the rules in effect are not known to admit it',
        fixes.changed(site),
      ],
      pg_hba: ['pg_hba.conf here does not admit it, or its correction has not been loaded', sameLine],
      pg_hba_primary: [
        'the list for pg_hba.conf that this member gets as the primary does not admit it, or has an error',
        sameLine,
      ],
      pg_hba_errors: [
        'pg_hba.conf has an error here, so a reload ignores it and the next start fails',
        fixes.errors(site),
      ],
      md5: ["pg_hba.conf requires scram-sha-256 here, and the role's password is stored as an MD5 hash", sameLine],
      method: [
        `pg_hba.conf requires ${'method' in refusal ? refusal.method : ''} here, and ${method ?? ''} on the primary`,
        sameLine,
      ],
    } as const
  )[refusal.by];
  const what = `after a promotion of this standby, the consumer of ${slot} may be unable to log in (${login}): ${why}`;
  return { code: 'consumer_not_admitted', subject: slot, severity: 'warning', what, fix };
}
