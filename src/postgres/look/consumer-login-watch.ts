import { listed } from '../../base/listed.ts';
import { type ConsumerLogin, distinctLogins, loginKey, type LoginRefusal } from '../../domain/consumer-login.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import type { Ask } from '../required-version.ts';
import { type Admission, admissions, connectedConsumers } from '../sql/consumer-logins.ts';
import { type Latest, NotPossible, occasionally, type Pace } from './occasional.ts';

type LoginFacts = Pick<ServerLook, 'consumerLogins' | 'loginRefusals'>;

interface Judged {
  readonly loginRefusals: readonly LoginRefusal[];
  /** Why a login that is not refused is not known to be admitted; null = each is. */
  readonly doubt: string | null;
}

const subject = 'consumer logins';
const nothing: Latest<never> = { result: null, unmade: [] };

/** A change of a role gives no sign. */
const standbyEveryMs = 20_000;
/** This only repeats a query that has failed: every change shows in the look. */
const primaryEveryMs = 120_000;

/** Returns a function that tells how a primary has admitted its consumers, or which of the `published` logins a standby refuses. */
export function watchConsumerLogins(
  ask: Ask,
  pace: Pace,
  signal: AbortSignal,
): (look: ServerLook, published: readonly ConsumerLogin[]) => Promise<Latest<LoginFacts>> {
  const onPrimary = occasionally<LoginFacts>(subject, pace, primaryEveryMs);
  const onStandby = occasionally<Judged>(subject, pace, standbyEveryMs);
  return async (look, published) => {
    const { checkFiles, superuser } = look.privileges;
    const admit = async (logins: readonly ConsumerLogin[]): Promise<readonly Admission[]> =>
      checkFiles ? ask(admissions(logins, majorOf(look.versionNum), superuser), signal) : [];
    if (look.role === 'standby') {
      if (published.length === 0) return nothing;
      const inputs = JSON.stringify([look.configReadAtWallMs, published]);
      const { result, unmade } = await onStandby(inputs, async (before) => {
        if (!checkFiles) throw new NotPossible("the agent's role may not read pg_hba_file_rules");
        const distinct = distinctLogins(published);
        return judged(distinct, await admit(distinct), before);
      });
      if (result === null) return { result, unmade };
      const { loginRefusals, doubt: why } = result;
      const isDoubted = unmade.length === 0 && why !== null;
      return { result: { loginRefusals }, unmade: isDoubted ? [{ subject, cause: 'not_possible', why }] : unmade };
    }
    // Only a standby reports what it has flushed.
    const streams = look.replication.filter(({ slotName, flushLsn }) => slotName !== null && flushLsn === undefined);
    if (streams.length === 0) return nothing;
    const inputs = [look.configReadAtWallMs, ...streams.map(({ sinceWallMs }) => sinceWallMs)].join();
    return onPrimary(inputs, async () => {
      const connected = await ask(connectedConsumers(), signal);
      const distinct = distinctLogins(connected);
      const found = distinct.length === 0 ? [] : await admit(distinct);
      // A rule that rejects a consumer which streams is not the one that has admitted it.
      const methods = new Map(distinct.map((login, at) => [loginKey(login), found[at]?.method ?? 'reject']));
      const methodOf = (method = 'reject'): string | null => (method === 'reject' ? null : method);
      return {
        consumerLogins: connected.map((login) => ({ ...login, method: methodOf(methods.get(loginKey(login))) })),
      };
    });
  };
}

function judged(logins: readonly ConsumerLogin[], found: readonly Admission[], before: Judged | null): Judged {
  const loginRefusals = logins.flatMap((login, at): readonly LoginRefusal[] => {
    const admission = found[at];
    if (admission === undefined) return [];
    const refusal = refusalOf(login, admission);
    if (refusal !== null) return [refusal];
    // The rules in effect are still those that refused.
    const isOfFile = ({ by, login: earlier }: LoginRefusal): boolean =>
      ['pg_hba', 'pg_hba_errors', 'md5', 'method'].includes(by) && loginKey(earlier) === loginKey(login);
    return admission.isLoaded ? [] : (before?.loginRefusals.filter(isOfFile) ?? []);
  });
  const undecided = logins.flatMap(({ slot }, at) => (found[at]?.method === null ? slot : []));
  if (undecided.length > 0)
    return {
      loginRefusals,
      doubt: `a host name or an interface in pg_hba.conf decides for ${listed(undecided, 'and', 5)}`,
    };
  return {
    loginRefusals,
    doubt: found[0]?.isLoaded === false ? 'pg_hba.conf has changed since the last reload' : null,
  };
}

function refusalOf(login: ConsumerLogin, admission: Admission): LoginRefusal | null {
  const { mayLogIn, hasPassword, isMd5, listens, hasTls, hasErrors, method } = admission;
  if (!mayLogIn) return { login, by: 'role' };
  if (!listens) return { login, by: 'listen_addresses' };
  if (login.isTls && !hasTls) return { login, by: 'ssl' };
  if (admission.isImpatient) return { login, by: 'wal_sender_timeout' };
  if (hasErrors) return { login, by: 'pg_hba_errors' };
  if (method === 'reject') return { login, by: 'pg_hba' };
  if (!hasPassword && credentialsFor(method ?? '') === 'password') return { login, by: 'password' };
  if (isMd5 && method === 'scram-sha-256') return { login, by: 'md5' };
  if (method === null || method === 'trust' || login.method === null) return null;
  return credentialsFor(method) === credentialsFor(login.method) ? null : { login, by: 'method', method };
}

function credentialsFor(method: string): string {
  return method === 'md5' || method === 'scram-sha-256' ? 'password' : method;
}
