import type { TxnOperation } from '../../consul/port.ts';
import { type ConsulSecrets, isDenied, requestOnce } from '../../consul/request.ts';
import { txnOperation } from '../../consul/wire.ts';
import { readCredential } from '../../credentials/files.ts';
import type { ConsulAccess } from './message.ts';
import { within } from './timeout.ts';

export interface HeldKey {
  readonly key: string;
  readonly session: string;
  /** Its `ModifyIndex`; null = any. */
  readonly index: number | null;
  /** Further operations of the same transaction. */
  readonly also?: readonly TxnOperation[];
}

/** The longest wait for credential files; their disk may be what has failed. */
const readMs = 500;

/**
 * Deletes a key in Consul if it still has that session and index. Unlike ending the session, this costs no lock delay. The
 * secrets that the agent last used are tried first, which needs no disk. Then the configured ones are tried, because they may
 * have been rotated since the agent died or hung. Throws when Consul cannot be asked.
 */
export async function releaseKey(consul: ConsulAccess, held: HeldKey): Promise<'released' | 'not_ours'> {
  const { inUse } = consul;
  if (inUse === undefined) return releaseWith(consul, await configuredSecrets(consul), held);
  return releaseWith(consul, inUse, held).catch(async (error: unknown) => {
    const configured = await configuredSecrets(consul);
    if (configured.token === inUse.token && consul.scheme === 'http') throw error;
    return releaseWith(consul, configured, held);
  });
}

async function releaseWith(
  consul: ConsulAccess,
  secrets: ConsulSecrets,
  { key, session, index, also = [] }: HeldKey,
): Promise<'released' | 'not_ours'> {
  const operations: readonly TxnOperation[] = [
    { verb: 'check-session', key, session },
    index === null ? { verb: 'delete', key } : { verb: 'delete-cas', key, index },
    ...also,
  ];
  const body = operations.map((operation) => txnOperation(operation, consul));
  const reply = await requestOnce(consul, secrets, { method: 'PUT', path: '/txn', body });
  const { status, text } = reply;
  if (status === 200) return 'released';
  const isRefusal = status === 409 || (status === 500 && /invalid session/i.test(text));
  if (isRefusal && !isDenied(reply)) return 'not_ours';
  throw new Error(`Consul returned ${status}: ${text.slice(0, 200)}`);
}

/** For a file that is unreadable or empty, the agent's copy stands in. Throws if there is none. */
async function configuredSecrets(consul: ConsulAccess): Promise<ConsulSecrets> {
  const { inUse } = consul;
  const read = async (setting: string, path: string | null, copy?: string | null): Promise<string | null> => {
    if (path === null) return copy ?? null;
    const reading = readCredential({ setting, path });
    if (copy == null) return reading;
    const text = await within(
      readMs,
      reading.catch(() => ''),
      '',
    );
    return text.trim() === '' ? copy : text;
  };
  const isSecure = consul.scheme === 'https';
  const [token, ca, cert, key] = await Promise.all([
    consul.tokenFile === null ? consul.token : read('consul.token_file', consul.tokenFile, inUse?.token),
    isSecure ? read('consul.cacert', consul.cacert, inUse?.tls.ca) : null,
    isSecure ? read('consul.cert', consul.cert, inUse?.tls.cert) : null,
    isSecure ? read('consul.key', consul.key, inUse?.tls.key) : null,
  ]);
  return {
    httpAuth: consul.httpAuth,
    token: token?.trim() ?? null,
    tls: { ...(ca === null ? {} : { ca }), ...(cert === null || key === null ? {} : { cert, key }) },
  };
}
