import { listed } from '../../../base/listed.ts';
import { type ConsumerLogin, distinctLogins, loginKey, type LoginRefusal } from '../../../domain/consumer-login.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { majorOf } from '../../../domain/version.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import type { Ask } from '../actions/required-version.ts';
import { type Admission, admissions, connectedConsumers } from '../sql/consumer-logins.ts';
import { type Listeners, listenersOf } from './listeners.ts';
import { type Latest, NotPossible, occasionally, type Pace } from './occasional.ts';

type LoginFacts = Pick<ServerLook, 'consumerLogins' | 'loginRefusals'>;

interface Judged {
  /** Only a reload or a restart changes the rules and the listeners. */
  readonly configReadAt: number | undefined;
  /** As the first check since then has found them. */
  readonly rules: Admission['rules'];
  readonly listeners: Listeners | null;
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
  directory: DataDirectory | null,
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
        const { configReadAtWallMs: configReadAt } = look;
        const known = before?.configReadAt === configReadAt ? before : null;
        const inFiles = await admit(distinct);
        const rules = (known ?? inFiles[0])?.rules ?? null;
        const found = inFiles.map((each) => ({ ...each, isLoaded: each.isLoaded && each.rules === rules }));
        const asksForTls = distinct.some(({ isTls }) => isTls);
        const isEnough = known?.listeners != null && (known.listeners.hasTls !== null || !asksForTls);
        const listeners =
          isEnough || directory === null || !distinct.some(needsListeners)
            ? (known?.listeners ?? null)
            : await listenersOf(directory.root, asksForTls);
        return { configReadAt, rules, listeners, ...judged(distinct, found, listeners) };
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

function judged(
  logins: readonly ConsumerLogin[],
  found: readonly Admission[],
  listeners: Listeners | null,
): Pick<Judged, 'loginRefusals' | 'doubt'> {
  const loginRefusals = logins.flatMap((login, at) => {
    const admission = found[at];
    return (admission === undefined ? null : refusalOf(login, admission, listeners)) ?? [];
  });
  const doubts = {
    'a host name or an interface in pg_hba.conf decides': logins.filter((_, at) => found[at]?.method === null),
    'the options of a rule in pg_hba.conf decide': logins.filter((_, at) => found[at]?.hasOptions === true),
    "this process cannot see the server's sockets": listeners === null ? logins.filter(needsListeners) : [],
  };
  const [why, some = []] = Object.entries(doubts).find(([, each]) => each.length > 0) ?? [];
  const slots = some.map(({ slot }) => slot);
  return { loginRefusals, doubt: why === undefined ? null : `for ${listed(slots, 'and', 5)}, ${why}` };
}

function isRemote({ address }: ConsumerLogin): boolean {
  return address !== null && !/^(127\.|::1$)/.test(address);
}

function needsListeners(login: ConsumerLogin): boolean {
  return login.isTls || isRemote(login);
}

function refusalOf(login: ConsumerLogin, admission: Admission, listeners: Listeners | null): LoginRefusal | null {
  const { mayLogIn, hasPassword, isMd5, hasErrors, method } = admission;
  if (!mayLogIn) return { login, by: 'role' };
  if (isRemote(login) && (listeners ?? admission).isLoopbackOnly) return { login, by: 'listen_addresses' };
  if (login.isTls && !(listeners?.hasTls ?? admission.hasTls)) return { login, by: 'ssl' };
  if (admission.isImpatient) return { login, by: 'wal_sender_timeout' };
  if (hasErrors) return { login, by: 'pg_hba_errors' };
  if (method === 'reject') return { login, by: 'pg_hba' };
  if (!hasPassword && credentialsFor(method ?? '') === 'password') return { login, by: 'password' };
  if (isMd5 && method === 'scram-sha-256') return { login, by: 'md5' };
  const isOther = method !== null && login.method !== null && credentialsFor(method) !== credentialsFor(login.method);
  if (isOther && method !== 'trust') return { login, by: 'method', method };
  return admission.isLoaded ? null : { login, by: 'pg_hba_changed' };
}

function credentialsFor(method: string): string {
  return method === 'md5' || method === 'scram-sha-256' ? 'password' : method;
}
