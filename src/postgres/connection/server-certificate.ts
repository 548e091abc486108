import { resolve } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { coalesced } from '../../credentials/coalesced.ts';
import type { Credential } from '../../credentials/credential.ts';
import type { CredentialFile } from '../../credentials/files.ts';
import { literal, rotating, type Source } from '../../credentials/rotating.ts';
import { type TlsMaterial, tlsSource } from '../../credentials/tls.ts';
import { dataDirectory, reloadPostmaster } from '../files/data-directory.ts';
import type { Address, Credentials } from '../settings.ts';
import { connect } from './client.ts';
import type { Statement } from './statement.ts';

export interface ServerCertificateOptions {
  readonly address: Address;
  readonly credentials: () => Credentials;
  readonly dataDir: string;
  /** `reload`: make the server load replaced files. `report`: only report when they expire. */
  readonly duty: 'reload' | 'report';
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** How often the server is asked for the paths, after an answer and after a failure. */
const askEveryMs = 60_000;
const retryMs = 10_000;
const timeoutMs = 5_000;

/**
 * PostgreSQL's own certificate, key and CA, which it reads only at a start or a reload. The server is also reloaded when the files
 * are first seen, because they may have been replaced while no agent ran.
 */
export function keepServerCertificate({
  address,
  credentials,
  dataDir,
  duty,
  clock,
}: ServerCertificateOptions): Credential {
  let settings: ReadonlyMap<string, string> = new Map();
  let askAtMs = -Infinity;
  let loaded: TlsMaterial | undefined;

  const file = (setting: string): CredentialFile | null => {
    const path = settings.get(setting);
    return path === undefined ? null : { setting, path: resolve(dataDir, path) };
  };
  const tls = rotating((): Source<TlsMaterial> => {
    if (settings.get('ssl') !== 'on') return literal({});
    const key = duty === 'reload' && !settings.has('ssl_passphrase_command') ? file('ssl_key_file') : null;
    return tlsSource({ cert: file('ssl_cert_file'), key, ca: file('ssl_ca_file') });
  });
  const ask = async (): Promise<void> => {
    askAtMs = clock.monotonicMs() + retryMs;
    const signal = AbortSignal.timeout(timeoutMs);
    const connection = await connect(
      address,
      credentials(),
      { connectTimeoutMs: timeoutMs, statementTimeoutMs: timeoutMs },
      signal,
    );
    settings = await connection.run(sslSettings(), signal).finally(() => void connection.close());
    askAtMs = clock.monotonicMs() + askEveryMs;
  };
  // By a signal, because an expired certificate may prevent a connection.
  const reload = async (): Promise<void> => {
    const newest = tls.peek();
    if (newest?.cert === undefined || newest === loaded) return;
    await reloadPostmaster(dataDirectory(dataDir));
    loaded = newest;
  };

  return {
    // An unreachable server or data directory is reported by the agent's loop. Both steps are repeated until they succeed.
    refresh: coalesced(async () => {
      if (clock.monotonicMs() >= askAtMs) await ask().catch(() => undefined);
      await tls.refresh();
      if (duty === 'reload') await reload().catch(() => undefined);
    }),
    // An agent that only observes need not have access to the server's files.
    state: () => (duty === 'reload' ? tls.state() : { ...tls.state(), errors: [] }),
  };
}

/** The server's TLS settings that are not empty, by name. Those that the role may not see are missing. */
function sslSettings(): Statement<ReadonlyMap<string, string>> {
  return {
    verb: 'read the TLS settings',
    text: `
SELECT name, CASE name WHEN 'ssl_passphrase_command' THEN 'set' ELSE setting END AS setting
FROM pg_catalog.pg_settings
WHERE name IN ('ssl', 'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file', 'ssl_passphrase_command') AND setting <> ''`,
    values: [],
    read: (rows) =>
      new Map((rows as readonly { name: string; setting: string }[]).map(({ name, setting }) => [name, setting])),
  };
}
