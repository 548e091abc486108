import type { TlsOptions } from 'node:tls';
import type { RestTls } from '../../config/sections/restapi.ts';
import { literal, loadOnce, type Source } from '../../credentials/rotating.ts';
import { fileOf, tlsSource, type TlsMaterial } from '../../credentials/tls.ts';

/** The TLS files that `restapi` names; null = plain HTTP. */
export function restTls(tls: RestTls | null): Source<TlsMaterial> {
  if (tls === null) return literal({});
  return tlsSource({
    cert: fileOf('restapi.certfile', tls.certFile),
    // In Patroni, one file can contain both.
    key: fileOf('restapi.keyfile', tls.keyFile ?? tls.certFile),
    ca: fileOf('restapi.cafile', tls.caFile),
    passphrase: tls.keyPassword,
    ciphers: tls.ciphers,
  });
}

/** With `verify_client: optional`, a client certificate that `cafile` does not verify is ignored. */
export function serverOptions({ verifyClient }: RestTls, material: TlsMaterial): TlsOptions {
  return { ...material, requestCert: verifyClient !== 'none', rejectUnauthorized: verifyClient === 'required' };
}

/** Reads the files once, and checks that they fit together. Throws CredentialError. */
export async function loadTls(tls: RestTls): Promise<TlsOptions> {
  return serverOptions(tls, await loadOnce(restTls(tls)));
}
