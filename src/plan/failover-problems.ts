// What would go wrong in a failover although every slot is ready (S2.28, S2.29). These are problems of the member, not verdicts on
// its slots, so that they cost no election its candidate.

import { inProse } from '../base/command.ts';
import type { LoginRefusal } from '../domain/consumer-login.ts';
import type { Problem } from '../domain/problem.ts';
import { obstacleText, type PromotionObstacle } from '../domain/promotion-obstacle.ts';
import type { ServerLook } from '../domain/server.ts';
import { excludedBecause } from '../view/slots/exclusion.ts';
import type { Self, View } from '../view/view.ts';
import { restartCommand, setParameter } from './advice.ts';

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
  const logins = refusals.map((refusal) => loginProblem(view.self, refusal));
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
      fix: "fix that error; the PostgreSQL log and the system's log may have details",
    }));
}

function obstacleFix(view: View, obstacle: PromotionObstacle): string {
  switch (obstacle.kind) {
    case 'limit':
      return view.memory.lead.configured.pendingRestart.has(obstacle.setting)
        ? restartCommand(view, 'pending')
        : setParameter(view, obstacle.setting, obstacle.needed, 'restart');
    case 'recovery_target':
      return `remove ${obstacle.setting} from this standby's configuration and restart it, or tag it nofailover if it is meant to stop there`;
    case 'command':
      return `install that program on this host and make it executable, or correct ${obstacle.setting}`;
    case 'disk':
      return 'enlarge that file system, or remove files that are not in the data directory; never remove files in pg_wal';
    case 'missing':
      if (obstacle.path.startsWith('pg_tblspc/'))
        return 'mount the volume of that tablespace, and rebuild this standby, which may have replayed WAL without it';
      return obstacle.path === 'standby.signal'
        ? "create it as an empty file of the server's user; without it, the next start makes this server a second primary"
        : obstacle.path === 'postmaster.pid'
          ? 'PostgreSQL stops by itself within a minute; then start it again'
          : 'rebuild this standby';
    case 'catalogs':
      return 'correct the permission or the setting behind that error; if a file of the database is missing or damaged, rebuild this standby';
    case 'denied':
      return "give it to the server's user, and let that user read and write it";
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
      fix: 'look for long queries on this standby and for the wait_event of the startup backend in pg_stat_activity, and see the PostgreSQL log',
    },
  ];
}

function loginProblem({ ha }: Self, refusal: LoginRefusal): Problem {
  const { slot, role, database, address, isTls, method } = refusal.login;
  const login = `role ${role} in database ${database} from ${address ?? 'a Unix socket'}${isTls ? ' with TLS' : ''}`;
  const sameLine =
    ha === 'manage'
      ? "give postgresql.pg_hba the line that admits it on the primary, in the cluster configuration or in this agent's file"
      : "copy the line that admits it from the primary's pg_hba.conf to this standby's, then run `SELECT pg_reload_conf();` here";
  const [why, fix] = (
    {
      role: [
        'the role may not log in to that database for replication',
        `on the primary, give ${inProse(role)} LOGIN, REPLICATION and CONNECT on ${inProse(database)}, or connect the consumer with another role`,
      ],
      password: [
        'pg_hba.conf requires a password here, and the role has none or it has expired',
        `on the primary, give ${inProse(role)} the password that the consumer uses, and a later VALID UNTIL if it has one`,
      ],
      listen_addresses: [
        'this standby listens only on loopback addresses',
        "add this host's address to listen_addresses, and restart the standby",
      ],
      wal_sender_timeout: [
        'wal_sender_timeout is below one second here, which ends its stream at once',
        "set it to the primary's value, and reload this standby",
      ],
      ssl: [
        'this standby does not offer TLS',
        'give this standby a certificate, set ssl to on, and reload it; if ssl is on, the PostgreSQL log says why it was not loaded',
      ],
      pg_hba_changed: [
        'pg_hba.conf has changed here since the last reload, so the rules in effect are unknown',
        'review the change, then run `SELECT pg_reload_conf();` here',
      ],
      pg_hba: ['pg_hba.conf here does not admit it, or its correction has not been loaded', sameLine],
      pg_hba_errors: [
        'pg_hba.conf has an error here, so a reload ignores it and the next start fails',
        'correct the lines that `SELECT * FROM pg_hba_file_rules WHERE error IS NOT NULL;` shows here, then run `SELECT pg_reload_conf();`',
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
