import { homedir } from 'node:os';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { CredentialError, type CredentialFile } from '../../credentials/files.ts';
import { literal, type Source } from '../../credentials/rotating.ts';
import { tlsSource } from '../../credentials/tls.ts';
import type { RoleTls, SslSettings } from '../settings.ts';

const systemBundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

/**
 * The TLS files of a role, found as libpq finds them. `prefix` precedes the names of its settings in messages. Like libpq, this
 * tolerates a configured file that does not exist, but it is reported, and never replaces one that is in use. Unlike libpq, it
 * verifies with the CAs of Node.js if there is no root certificate at all, as release 0.1.0 did.
 */
export function roleTls(prefix: string, ssl: SslSettings): Source<RoleTls> {
  if (ssl.mode === 'disable') return literal({ missing: [] });
  const file = (option: string, path: string): CredentialFile => ({ setting: prefix + option, path, isOptional: true });
  const roots = rootPaths(ssl).map((path) => file('sslrootcert', path));
  const cert = file('sslcert', ssl.cert ?? defaultPath('postgresql.crt'));
  const key = file('sslkey', ssl.key ?? defaultPath('postgresql.key'));
  const lists: CredentialFile[] = [];
  if (ssl.crlDir !== undefined) lists.push({ ...file('sslcrldir', ssl.crlDir), isDirectory: true });
  if (ssl.crl !== undefined || lists.length === 0) lists.push(file('sslcrl', ssl.crl ?? defaultPath('root.crl')));
  const files = [...roots, cert, key, ...lists];
  const configured = files.filter(({ path }) => [ssl.rootCert, ssl.cert, ssl.key, ssl.crl, ssl.crlDir].includes(path));

  return {
    files,
    settings: ssl,
    parse: (texts, inUse) => {
      const exists = ({ path }: CredentialFile): boolean => texts.has(path);
      const missing = configured.filter((it) => !exists(it)).map(notFound);
      const vanished = missing.find((it) => inUse?.value.missing.includes(it) === false);
      if (vanished !== undefined) throw new CredentialError(vanished);
      const ca = roots.find(exists) ?? null;
      const lacksRoot = ca === null && ssl.mode.startsWith('verify-');
      // CAs that were chosen, or are in use, must not give way to all the public ones because their file is gone.
      if (lacksRoot && (ssl.rootCert !== null || inUse?.value.ca !== undefined))
        throw new CredentialError(
          `${roots.map(notFound).join('; ')}; sslmode ${ssl.mode} needs a root certificate file, or sslrootcert=system`,
        );
      if (exists(cert) && !exists(key)) throw new CredentialError(notFound(key));
      const pair = exists(cert) ? { cert, key } : { cert: null, key: null };
      const { value, certificates } = tlsSource({ ca, ...pair, passphrase: ssl.keyPassword ?? null }).parse(
        texts,
        inUse,
      );
      const crl = (ca === null && !lacksRoot) || ssl.rootCert === 'system' ? [] : revocationLists(lists, texts);
      const warning = `${prefix}sslrootcert is not set, so sslmode ${ssl.mode} trusts the CAs of Node.js; PostgreSQL's own programs cannot connect that way`;
      return { value: { ...value, crl, missing, ...(lacksRoot ? { warning } : {}) }, certificates };
    },
  };
}

function rootPaths({ rootCert }: SslSettings): readonly string[] {
  if (rootCert !== 'system') return [rootCert ?? defaultPath('root.crt')];
  const bundle = process.env['SSL_CERT_FILE'] ?? '';
  return bundle === '' ? systemBundles : [bundle];
}

function defaultPath(name: string): string {
  try {
    return join('/', homedir(), '.postgresql', name);
  } catch {
    // HOME is not set, and the system has no account of this number.
    return join('/nonexistent', name);
  }
}

function notFound({ setting, path }: CredentialFile): string {
  return `${setting} cannot be read: ${path} does not exist or is not accessible`;
}

/** One text for each list, because Node.js reads only the first list of a text. */
function revocationLists(files: readonly CredentialFile[], texts: ReadonlyMap<string, string>): string[] {
  const given = files.filter(({ path, isDirectory }) => texts.has(path) || isDirectory === true);
  if (given.length === 0) return [];
  const blocks = given.flatMap(({ path }) => (texts.get(path) ?? '').split(/(?=-----BEGIN )/));
  const crl = blocks.filter((block) => block.startsWith('-----BEGIN X509 CRL-'));
  const place = given.map(({ setting, path }) => `${setting} (${path})`).join(' or ');
  if (crl.length === 0) throw new CredentialError(`there is no PEM revocation list in ${place}`);
  try {
    createSecureContext({ crl });
  } catch {
    throw new CredentialError(`${place} contains a truncated or damaged revocation list`);
  }
  return crl;
}
