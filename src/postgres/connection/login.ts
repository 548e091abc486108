import type { Credential } from '../../credentials/credential.ts';
import { CredentialError } from '../../credentials/files.ts';
import { literal, rotating, type Source } from '../../credentials/rotating.ts';
import { mayBeRefusal } from '../port.ts';
import type { Address, Credentials, Login, LoginSecrets } from '../settings.ts';
import { roleTls } from './tls-files.ts';

/** Each test of a refused login adds a line to the server's log. */
const retestMs = 10_000;

/**
 * Keeps the secrets of one role. The newest are always tried first. If a server refuses them, those that it last accepted are
 * tried, so a password can change in the agent's file before it changes in the database.
 */
export function keepLogin(role: () => Credentials, prefix: () => string = () => ''): Login & Credential {
  const tls = rotating(() => roleTls(prefix(), role().ssl));
  const passfile = rotating(() => passfileSource(role()));
  const accepted = new Map<string, LoginSecrets>();
  let refusal: { readonly what: string; readonly atMs: number; readonly retest: () => Promise<void> } | null = null;

  const newest = async ({ host }: Address): Promise<LoginSecrets> => ({
    user: role().user,
    password: role().password,
    // An unusable password file matters only if the server asks for a password.
    passfile: await passfile.get().catch((error: unknown) => error as Error),
    tls: host.startsWith('/') ? null : await tls.get().catch((error: unknown) => error as Error),
  });

  const attempt: Login['attempt'] = async (address, open, signal) => {
    const server = `${address.host}:${address.port}`;
    const secrets = await newest(address);
    try {
      const connection = await open(secrets, signal);
      accepted.set(server, secrets);
      return connection;
    } catch (error) {
      const previous = accepted.get(server);
      if (previous === undefined || isSame(previous, secrets) || !mayBeRefusal(error)) throw error;
      const connection = await open(withNewestLists(previous, secrets), signal).catch(() => Promise.reject(error));
      const { mode, channelBinding } = role().ssl;
      refusal = {
        what: `the new credentials of the role ${secrets.user} do not work: ${error.message} (the previous ones stay in use)`,
        atMs: performance.now(),
        retest: async () => {
          // `open` must not outlive the sslmode that it was made for.
          if (role().ssl.mode === mode && role().ssl.channelBinding === channelBinding)
            await (await attempt(address, open, AbortSignal.timeout(retestMs))).close();
        },
      };
      return connection;
    }
  };

  /** Connections last long, so without this a refusal would be reported long after it has ended. */
  const retest = async (): Promise<void> => {
    if (refusal === null || performance.now() - refusal.atMs < retestMs) return;
    const tested = (refusal = { ...refusal, atMs: Infinity });
    // If the previous secrets fail too, the next real connection reports it.
    await tested.retest().catch(() => undefined);
    if (refusal === tested) refusal = null;
  };

  return {
    attempt,
    refresh: async () => {
      await Promise.all([tls.refresh(), passfile.refresh()]);
      await retest();
    },
    state: () => ({
      certificates: tls.state().certificates,
      errors: [
        ...tls.state().errors,
        ...(tls.peek()?.missing ?? []),
        ...[tls.peek()?.warning ?? []].flat(),
        // Patroni creates its password file only on standbys, so a file that was never there is no error.
        ...((passfile.peek() ?? '') === '' ? [] : passfile.state().errors),
        ...(refusal === null ? [] : [refusal.what]),
      ],
    }),
  };
}

function passfileSource({ password, passfile: path }: Credentials): Source<string> {
  if (password !== null || path === null) return literal('');
  return {
    files: [{ setting: 'the password file', path, isPrivate: true }],
    settings: null,
    parse: (texts, inUse) => {
      const value = texts.get(path) ?? '';
      if (value.trim() === '' && inUse !== null) throw new CredentialError(`the password file ${path} is empty`);
      return { value, certificates: [] };
    },
  };
}

/** Falling back to previous secrets must not accept a server whose certificate has been revoked since. */
function withNewestLists(previous: LoginSecrets, { tls }: LoginSecrets): LoginSecrets {
  if (previous.tls === null || tls === null || tls instanceof Error || tls.ca === undefined) return previous;
  const { ca, crl = [] } = tls;
  return crl.length === 0 || previous.tls instanceof Error
    ? previous
    : { ...previous, tls: { ...previous.tls, ca, crl } };
}

function isSame(a: LoginSecrets, b: LoginSecrets): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
