import { listed } from '../../../base/listed.ts';
import {
  type ConsumerLogin,
  distinctLogins,
  loginKey,
  type LoginRefusal,
  type LoginsToCheck,
} from '../../../domain/consumer-login.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { majorOf } from '../../../domain/version.ts';
import { type HbaRules, parseHba } from '../../../postgres/conf/hba-rules.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { readLedgerFile } from '../../../postgres/files/ledger.ts';
import type { Ask } from '../actions/required-version.ts';
import { type Admission, admissions, connectedConsumers } from '../sql/consumer-logins.ts';
import { type Listeners, listenersOf } from './listeners.ts';
import { type Loaded, loadedRules, rulesInFiles } from './loaded-rules.ts';
import { type Latest, NotPossible, occasionally, type Pace } from './occasional.ts';

type LoginFacts = Pick<ServerLook, 'consumerLogins' | 'loginRefusals' | 'loadedHba'>;

export interface LoginAccess {
  readonly directory: DataDirectory | null;
  readonly member: string;
  readonly ask: Ask;
}

interface Judged {
  /** Only a reload or a restart changes the listeners. */
  readonly configReadAt: number | undefined;
  readonly loaded: Loaded | null;
  readonly listeners: Listeners | null;
  readonly loginRefusals: readonly LoginRefusal[];
  /** Why a login that is not refused is not known to be admitted; null = each is. */
  readonly doubt: string | null;
}

interface Judgement {
  readonly login: ConsumerLogin;
  readonly admission: Admission;
  readonly refusal: LoginRefusal | null;
}

const subject = 'consumer logins';
const nothing: Latest<never> = { result: null, unmade: [] };

/** A change of a role gives no sign. */
const standbyEveryMs = 20_000;
/** This only repeats a query that has failed: every change shows in the look. */
const primaryEveryMs = 120_000;

/** Returns a function that tells how a primary has admitted its consumers, or which of the `published` logins a standby refuses. */
export function watchConsumerLogins(
  { directory, member, ask }: LoginAccess,
  pace: Pace,
  signal: AbortSignal,
): (look: ServerLook, toCheck: LoginsToCheck) => Promise<Latest<LoginFacts>> {
  const onPrimary = occasionally<LoginFacts>(subject, pace, primaryEveryMs);
  const onStandby = occasionally<Judged>(subject, pace, standbyEveryMs);

  const admit = (
    look: ServerLook,
    logins: readonly ConsumerLogin[],
    { rules }: HbaRules,
  ): Promise<readonly Admission[]> =>
    ask(admissions(logins, rules, majorOf(look.versionNum), look.privileges.superuser), signal);

  const remembered = async ({ systemIdentifier }: ServerLook): Promise<Loaded | null> => {
    const ledger =
      directory === null ? null : await readLedgerFile(directory, { member, systemIdentifier }).catch(() => null);
    return ledger?.loadedHba === undefined ? null : { ...ledger.loadedHba, rules: null };
  };

  const listenersFor = async (logins: readonly ConsumerLogin[], known: Listeners | null): Promise<Listeners | null> => {
    const asksForTls = logins.some(({ isTls }) => isTls);
    const isEnough = known !== null && (known.hasTls !== null || !asksForTls);
    return isEnough || directory === null || !logins.some(needsListeners)
      ? known
      : listenersOf(directory.root, asksForTls);
  };

  const checkStandby = async (look: ServerLook, toCheck: LoginsToCheck, before: Judged | null): Promise<Judged> => {
    if (!look.privileges.checkFiles) throw new NotPossible("the agent's role may not read pg_hba_file_rules");
    const { configReadAtWallMs: configReadAt } = look;
    const logins = distinctLogins(toCheck.published);
    const inFiles = await rulesInFiles(ask, look, signal);
    const loaded = await loadedRules(ask, look, inFiles, before?.loaded ?? (await remembered(look)), signal);
    const listeners = await listenersFor(
      logins,
      before !== null && before.configReadAt === configReadAt ? before.listeners : null,
    );
    const judge = async (rules: HbaRules): Promise<readonly Judgement[]> => {
      const found = logins.length === 0 ? [] : await admit(look, logins, rules);
      return logins.flatMap((login, at) => {
        const admission = found[at];
        if (admission === undefined) return [];
        const { isLoopbackOnly } = listeners ?? admission;
        const hasTls = toCheck.hasTlsAsPrimary ?? listeners?.hasTls ?? admission.hasTls;
        return { login, admission, refusal: refusalOf(login, { ...admission, isLoopbackOnly, hasTls }, rules) };
      });
    };
    const result = (judgements: readonly Judgement[]): Judged => ({
      configReadAt,
      loaded,
      listeners,
      loginRefusals: judgements.flatMap(({ refusal }) => refusal ?? []),
      doubt: doubtAbout(judgements, listeners),
    });
    // The promotion writes and loads that list, whatever is in effect now.
    if (toCheck.hbaAsPrimary !== undefined)
      return result((await judge(parseHba(toCheck.hbaAsPrimary.join('\n')))).map(ofPrimaryList));
    const byFiles = await judge(inFiles);
    if (loaded?.hash === inFiles.hash) return result(byFiles);
    // A reload may or may not come before the promotion, so both sets of rules must admit a login.
    const byLoaded = loaded?.rules == null ? [] : await judge(loaded.rules);
    return result(byFiles.map((judgement, at) => withUnloaded(judgement, byLoaded[at])));
  };

  return async (look, toCheck) => {
    if (look.role === 'standby') {
      const hasLogins = toCheck.published.length > 0;
      // The rules in effect must be noted before their file is touched, which can be before the first consumer connects.
      if (!hasLogins && !look.slots.some(({ type }) => type === 'logical')) return nothing;
      const inputs = JSON.stringify([look.configReadAtWallMs, toCheck]);
      const { result, unmade } = await onStandby(inputs, (before) =>
        hasLogins || before === null || before.configReadAt !== look.configReadAtWallMs
          ? checkStandby(look, toCheck, before)
          : Promise.resolve({ ...before, loginRefusals: [], doubt: null }),
      );
      if (result === null) return hasLogins ? { result, unmade } : nothing;
      const { loaded, loginRefusals, doubt: why } = result;
      const noted = loaded === null ? {} : { loadedHba: { hash: loaded.hash, readAtWallMs: loaded.readAtWallMs } };
      if (!hasLogins) return { result: noted, unmade: [] };
      const isDoubted = unmade.length === 0 && why !== null;
      return {
        result: { ...noted, loginRefusals },
        unmade: isDoubted ? [{ subject, cause: 'not_possible', why }] : unmade,
      };
    }
    // Only a standby reports what it has flushed.
    const streams = look.replication.filter(({ slotName, flushLsn }) => slotName !== null && flushLsn === undefined);
    if (streams.length === 0) return nothing;
    const inputs = [look.configReadAtWallMs, ...streams.map(({ sinceWallMs }) => sinceWallMs)].join();
    return onPrimary(inputs, async () => {
      const connected = await ask(connectedConsumers(), signal);
      const distinct = distinctLogins(connected);
      const isPossible = distinct.length > 0 && look.privileges.checkFiles;
      const found = isPossible ? await admit(look, distinct, await rulesInFiles(ask, look, signal)) : [];
      // A rule that rejects a consumer which streams is not the one that has admitted it.
      const methods = new Map(distinct.map((login, at) => [loginKey(login), found[at]?.method ?? 'reject']));
      const methodOf = (method = 'reject'): string | null => (method === 'reject' ? null : method);
      return {
        consumerLogins: connected.map((login) => ({ ...login, method: methodOf(methods.get(loginKey(login))) })),
      };
    });
  };
}

function ofPrimaryList(judgement: Judgement): Judgement {
  const { login, refusal } = judgement;
  const isByRules = refusal?.by === 'pg_hba' || refusal?.by === 'pg_hba_errors';
  return isByRules ? { ...judgement, refusal: { login, by: 'pg_hba_primary' } } : judgement;
}

/** `byLoaded` undefined = the rules in effect are unknown. */
function withUnloaded(byFiles: Judgement, byLoaded: Judgement | undefined): Judgement {
  if (byFiles.refusal !== null) return byFiles;
  if (byLoaded?.refusal !== null) return { ...byFiles, refusal: { login: byFiles.login, by: 'pg_hba_changed' } };
  return byLoaded.admission.method === null || byLoaded.admission.hasOptions ? byLoaded : byFiles;
}

function doubtAbout(judgements: readonly Judgement[], listeners: Listeners | null): string | null {
  const doubts: Readonly<Record<string, (judgement: Judgement) => boolean>> = {
    'replay has not reached the role or the database yet': ({ admission }) => admission.isAwaited,
    'a host name, an interface or another file in pg_hba.conf decides': ({ admission }) => admission.method === null,
    'the options of a rule in pg_hba.conf decide': ({ admission }) => admission.hasOptions,
    "this process cannot see the server's sockets": ({ login }) => listeners === null && needsListeners(login),
  };
  for (const [why, applies] of Object.entries(doubts)) {
    const slots = judgements.filter(applies).map(({ login }) => login.slot);
    if (slots.length > 0) return `for ${listed(slots, 'and', 5)}, ${why}`;
  }
  return null;
}

function isRemote({ address }: ConsumerLogin): boolean {
  return address !== null && !/^(127\.|::1$)/.test(address);
}

function needsListeners(login: ConsumerLogin): boolean {
  return login.isTls || isRemote(login);
}

function refusalOf(login: ConsumerLogin, admission: Admission, { hasErrors }: HbaRules): LoginRefusal | null {
  const { mayLogIn, hasPassword, isMd5, method } = admission;
  if (admission.isAwaited) return null;
  if (!mayLogIn) return { login, by: 'role' };
  if (isRemote(login) && admission.isLoopbackOnly) return { login, by: 'listen_addresses' };
  if (login.isTls && !admission.hasTls) return { login, by: 'ssl' };
  if (admission.isImpatient) return { login, by: 'wal_sender_timeout' };
  if (hasErrors) return { login, by: 'pg_hba_errors' };
  if (method === 'reject') return { login, by: 'pg_hba' };
  if (!hasPassword && credentialsFor(method ?? '') === 'password') return { login, by: 'password' };
  if (isMd5 && method === 'scram-sha-256') return { login, by: 'md5' };
  const isOther = method !== null && login.method !== null && credentialsFor(method) !== credentialsFor(login.method);
  return isOther && method !== 'trust' ? { login, by: 'method', method } : null;
}

function credentialsFor(method: string): string {
  return method === 'md5' || method === 'scram-sha-256' ? 'password' : method;
}
