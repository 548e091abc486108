import { combined, type Credential } from '../credentials/credential.ts';
import { describeError } from '../base/errors.ts';
import { CredentialError } from '../credentials/files.ts';
import { literal, rotating, type Source } from '../credentials/rotating.ts';
import { fileOf, tlsSource, type TlsMaterial } from '../credentials/tls.ts';
import { ConsulError } from './port.ts';
import { isDenied, requestOnce, type ConsulEndpoint, type ConsulRequest, type ConsulSecrets } from './request.ts';
import { type Tenant, txnOperation } from './wire.ts';

/** A permission that a client relies on. */
export type Permission = 'read keys' | 'read all keys of the cluster' | 'write keys' | 'renew the session';

export interface SecretKeeper extends Credential {
  /** The secrets in use. Does no I/O. */
  peek(): ConsulSecrets;
  /** The same, but throws ConsulError while the token file has never been readable. */
  get(): Promise<ConsulSecrets>;
  /** Records that a replacement token needs this permission for `subject`, a key, a prefix or a session ID. */
  require(permission: Permission, subject: string): void;
}

/** Requests that test a permission and change no key. */
const probes: Readonly<Record<Permission, (subject: string, tenant: Tenant) => ConsulRequest>> = {
  // A single key, because a recursive read without the permission just finds no keys in older releases of Consul.
  'read keys': (key) => ({ method: 'GET', path: `/kv/${encodeURIComponent(key)}` }),
  'read all keys of the cluster': (prefix) => ({
    method: 'GET',
    path: `/kv/${encodeURIComponent(prefix)}`,
    query: 'recurse',
  }),
  'write keys': (key, tenant) => ({
    method: 'PUT',
    path: '/txn',
    body: [txnOperation({ verb: 'cas', key, value: '', index: Number.MAX_SAFE_INTEGER }, tenant)],
  }),
  'renew the session': (id) => ({ method: 'PUT', path: `/session/renew/${encodeURIComponent(id)}` }),
};

/**
 * The token and the TLS files for Consul. A replacement is used only after Consul has accepted it, because a wrong one would cost
 * the leader its lease. Throws CredentialError if the TLS files are unusable now.
 */
export function keepSecrets(endpoint: () => ConsulEndpoint, onTlsReplaced: () => void): SecretKeeper {
  const required = new Map<Permission, string>();

  const verifyTls = async (candidate: TlsMaterial): Promise<void> => {
    // Any HTTP answer proves the handshake, even one from an agent that has no leader.
    await requestOnce(endpoint(), { token: null, tls: candidate }, { method: 'GET', path: '/' }).catch(
      (error: unknown) => {
        const why = error instanceof Error && 'code' in error ? String(error.code) : describeError(error);
        throw new CredentialError(
          `cannot connect to Consul with the new consul.cert, consul.key or consul.cacert: ${why}`,
        );
      },
    );
  };
  const verifyToken = async (candidate: string | null): Promise<void> => {
    const { tokenFile } = endpoint();
    const name = tokenFile === null ? 'the new consul.token' : `the new token in ${tokenFile}`;
    for (const [permission, subject] of required) {
      const secrets = { ...peek(), token: candidate };
      const reply = await requestOnce(endpoint(), secrets, probes[permission](subject, endpoint())).catch(() => null);
      if (reply !== null && (isDenied(reply) || reply.isFiltered))
        throw new CredentialError(`Consul does not allow ${name} to ${permission}`);
      if (reply === null || ![200, 404, 409].includes(reply.status))
        throw new CredentialError(`${name} cannot be tested while Consul is unavailable`);
    }
  };
  const verifyAuth = async (httpAuth: string | undefined): Promise<void> => {
    const secrets = { ...peek(), token: null, httpAuth };
    const reply = await requestOnce(endpoint(), secrets, { method: 'GET', path: '/status/leader' }).catch(() => null);
    if (reply?.status !== 200) throw new CredentialError('cannot reach Consul with the new consul.http_auth');
  };
  const auth = rotating(() => literal(endpoint().httpAuth), { verify: verifyAuth });
  const tls = rotating(() => consulTls(endpoint()), { verify: verifyTls, onReplaced: onTlsReplaced });
  const token = rotating(() => consulToken(endpoint()), { verify: verifyToken });
  const peek = (): ConsulSecrets => ({ token: token.peek() ?? null, tls: tls.peek() ?? {}, httpAuth: auth.peek() });

  tls.loadAtStart();
  auth.loadAtStart();
  try {
    token.loadAtStart();
  } catch {
    // The file may be written after the start. Until then `get` reports the error for each request.
  }
  return {
    ...combined([tls, auth, token]),
    // In this order, because testing a token needs a working certificate.
    refresh: async () => {
      for (const part of [tls, auth, token]) await part.refresh();
    },
    peek,
    get: () =>
      token.get().then(peek, (error: unknown) => {
        throw new ConsulError(
          `cannot read the Consul token file ${endpoint().tokenFile ?? ''}: ${describeError(error)}`,
          null,
        );
      }),
    require: (permission, subject) => void required.set(permission, subject),
  };
}

function consulTls({ scheme, cacert, capath, cert, key }: ConsulEndpoint): Source<TlsMaterial> {
  if (scheme === 'http') return literal({});
  return tlsSource({
    ca:
      fileOf('consul.cacert', cacert) ??
      (capath === undefined ? null : { setting: 'consul.capath', path: capath, isDirectory: true }),
    cert: fileOf('consul.cert', cert),
    key: fileOf('consul.key', key),
  });
}

function consulToken({ token, tokenFile: path }: ConsulEndpoint): Source<string | null> {
  if (path === null) return literal(token);
  return {
    files: [{ setting: 'consul.token_file', path }],
    settings: null,
    parse: (texts) => {
      const value = texts.get(path)?.trim() ?? '';
      if (/^[ -~]+$/.test(value)) return { value, certificates: [] };
      const why = value === '' ? 'the file is empty' : 'the file must contain one line of printable ASCII characters';
      throw new CredentialError(`consul.token_file (${path}): ${why}`);
    },
  };
}
