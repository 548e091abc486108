import { inProse } from '../../../base/command.ts';
import { describeError } from '../../../base/errors.ts';
import { hint, type Advice } from '../../../domain/hints/hint.ts';
import { step } from '../../../domain/hints/steps.ts';
import { isSameHost } from '../../../domain/url.ts';
import { NoPasswordError } from '../../../postgres/connection/client.ts';
import { hbaLine } from '../../../postgres/connection/hba-line.ts';
import type { Account } from '../../../postgres/files/server-user.ts';
import type { ServerError } from '../../../postgres/port.ts';
import type { Finding } from '../checkup.ts';
import { type ExaminedMember, forRejoin, warning } from './members.ts';
import { hasPassword, replication, type StreamLogin, streamLoginOf, tryLogin } from './stream-login.ts';

/** A login from one member's host to another member's server. */
export interface Attempt {
  readonly from: ExaminedMember;
  readonly to: ExaminedMember;
  readonly user: string;
  readonly database: string;
  /** Advice for a missing or wrong password. */
  readonly passwordFix: string;
}

export const invalidAuthorization = '28000';
const invalidPassword = '28P01';

/**
 * The advice depends on who refused. A refusal hides those that would follow it, so it also names them. `isPasswordSet` false = none
 * is configured for this login.
 */
export function loginFix(
  { from, to, user, database, passwordFix }: Attempt,
  failure: ServerError,
  isPasswordSet = true,
): Advice {
  const there = `on ${inProse(to.name)}`;
  if (failure.sqlstate === invalidPassword || lacksPassword(failure)) return passwordFix;
  const { hba_file: file, password_encryption: encryption } = to.facts?.settings ?? {};
  const line = hbaLine(database, user, to.facts?.clientAddress ?? from.address.host, encryption);
  const password = isPasswordSet ? '' : `; that line asks for a password: ${passwordFix}`;
  if (failure.sqlstate === invalidAuthorization) {
    const add =
      file === undefined ? `${there}, add "${inProse(line)}" to pg_hba.conf` : step.admitLogin(to.name, line, file);
    return hint`${add} (the line must precede any that rejects this login), then ${step.reloadServer(to.name)}${password}`;
  }
  if (failure.trouble === 'not_running' || failure.trouble === 'timeout')
    return hint`${there}, add ${inProse(to.address.host)} to listen_addresses and ${step.restartServer(to.name)}; or correct the firewall, or postgresql.connect_address in its agent's file and restart that agent. The server must also admit this login, for example by "${inProse(line)}"${password}`;
  return `fix that error; the PostgreSQL log ${there} may have details`;
}

function lacksPassword(error: unknown): boolean {
  return error instanceof NoPasswordError || (error instanceof Error && lacksPassword(error.cause));
}

/** Servers that this host cannot query. `pg_rewind` needs such a connection, and so does a file copy, if `copiesFiles`. */
export function queryFindings(
  from: ExaminedMember,
  members: readonly ExaminedMember[],
  {
    isPasswordSet = true,
    copiesFiles = true,
    ...login
  }: Pick<Attempt, 'user' | 'database'> & { readonly isPasswordSet?: boolean; readonly copiesFiles?: boolean },
): readonly Finding[] {
  const passwordFix = `correct the password of ${inProse(login.user)} under postgresql.authentication in the agent's file, then run \`slotkeeper reload\``;
  return members.flatMap((to) => {
    if (to !== from && isSameHost(to.address.host, from.address.host) && to.address.port === from.address.port) {
      const found = `${to.name} has the same address as ${from.name}, so neither can reach the other`;
      return [
        warning(
          from.name,
          found,
          "set postgresql.connect_address in each agent's file to that host's address, and restart the agents",
        ),
      ];
    }
    if (to.failure === null) return [];
    const found = `this host cannot query ${to.name}, which ${copiesFiles ? 'a file copy of slots' : 'pg_rewind'} needs; its settings were not checked: ${to.failure.message}`;
    const finding = warning(from.name, found, loginFix({ ...login, from, to, passwordFix }, to.failure, isPasswordSet));
    return [copiesFiles || to === from ? finding : forRejoin(finding)];
  });
}

/**
 * Whether this host's server could stream from `to` after its promotion. A standby keeps its own `primary_conninfo` with a new
 * address, and a former primary takes that of its successor.
 */
export async function streamFindings(
  from: ExaminedMember,
  to: ExaminedMember,
  { account, dataDir }: { readonly account: Account; readonly dataDir: string },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const owner = from.isPrimary ? to : from;
  if (owner.facts === null) return [];
  const unchecked = (why: string, fix: string | null): readonly Finding[] => [
    warning(from.name, `the replication login from this host to ${to.name} was not checked: ${why}`, fix),
  ];
  const { primary_conninfo: conninfo, sync_replication_slots: synchronizes } = owner.facts.settings;
  if (conninfo === undefined)
    return unchecked("the agent's role may not read primary_conninfo", "grant pg_monitor to the agent's role");
  if (conninfo === '') return unchecked(`${owner.name} has no primary_conninfo`, `set it on ${inProse(owner.name)}`);
  let login: StreamLogin;
  try {
    login = streamLoginOf(conninfo, account, dataDir);
  } catch (error) {
    return unchecked(describeError(error), null);
  }
  const { user } = login;
  const passwordFix =
    login.password === null
      ? `on ${inProse(from.name)}, put the line *:*:*:${inProse(user)}:<password> first in ${inProse(login.passfile)}, which must belong to ${inProse(account.name ?? String(account.uid))} and have mode 0600`
      : `correct the password in primary_conninfo on ${inProse(owner.name)}`;
  const findings: Finding[] = [];
  for (const database of new Set([
    replication,
    synchronizes === 'on' ? (login.database ?? replication) : replication,
  ])) {
    const address = { ...to.address, database };
    const failure = await tryLogin(login, address, account, signal);
    if (failure === null) continue;
    const what = database === replication ? 'stream' : 'synchronize slots';
    const found = `this server could not ${what} from ${to.name} as ${user}: ${failure.message}`;
    findings.push(
      warning(
        from.name,
        found,
        loginFix({ from, to, user, database, passwordFix }, failure, await hasPassword(login, address, account)),
      ),
    );
  }
  return from.isPrimary ? findings.map(forRejoin) : findings;
}
