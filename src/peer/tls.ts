import type { RestAccess } from '../config/sections/ctl.ts';
import type { Source } from '../credentials/rotating.ts';
import { fileOf, tlsSource, type TlsMaterial } from '../credentials/tls.ts';

/** The TLS files for requests to members. */
export function peerTls(access: RestAccess): Source<TlsMaterial> {
  const { caFile, certFile, keyFile, keyPassword } = access;
  return tlsSource({
    ca: fileOf('ctl.cacert', caFile),
    cert: fileOf('ctl.certfile', certFile),
    key: fileOf('ctl.keyfile', keyFile ?? certFile),
    passphrase: keyPassword,
  });
}
