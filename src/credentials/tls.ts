import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { describeError } from '../base/errors.ts';
import type { CertificateValidity } from './credential.ts';
import { CredentialError, type CredentialFile } from './files.ts';
import type { Parsed, Source } from './rotating.ts';

/** PEM texts, under the names of the TLS options of Node.js. */
export interface TlsMaterial {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly passphrase?: string;
  readonly ciphers?: string;
}

export interface TlsFiles {
  readonly ca: CredentialFile | null;
  readonly cert: CredentialFile | null;
  readonly key: CredentialFile | null;
  readonly passphrase?: string | null;
  readonly ciphers?: string | null;
}

export function fileOf(setting: string, path: string | null): CredentialFile | null {
  return path === null ? null : { setting, path };
}

/** The TLS files of a client or a server. They are replaced together, and only if they are complete and match. */
export function tlsSource(files: TlsFiles): Source<TlsMaterial> {
  return {
    files: [files.cert, files.key, files.ca].filter((file) => file !== null),
    settings: files,
    parse: (texts, inUse) => parseTls(files, ({ path }) => texts.get(path) ?? '', inUse?.certificates ?? []),
  };
}

function parseTls(
  { ca, cert, key, passphrase = null, ciphers = null }: TlsFiles,
  textOf: (file: CredentialFile) => string,
  inUse: readonly CertificateValidity[],
): Parsed<TlsMaterial> {
  const value: TlsMaterial = {
    ...(ca === null ? {} : { ca: textOf(ca) }),
    ...(cert === null ? {} : { cert: textOf(cert) }),
    ...(key === null ? {} : { key: textOf(key) }),
    ...(passphrase === null ? {} : { passphrase }),
    ...(ciphers === null ? {} : { ciphers }),
  };
  const certificates: CertificateValidity[] = [];
  if (cert !== null) {
    const chain = validitiesIn(cert, textOf(cert));
    if (key !== null) expectPair(cert, key, value);
    // A chain expires with its first certificate to expire.
    certificates.push(chain.reduce((a, b) => (b.notAfterMs < a.notAfterMs ? b : a)));
    const [leaf] = chain;
    if (leaf !== undefined && inUse.some((it) => it.setting === cert.setting && isValidNow(it))) expectValidNow(leaf);
  }
  // Bundles commonly keep retired authorities, so a bundle expires with its last one.
  if (ca !== null)
    certificates.push(validitiesIn(ca, textOf(ca)).reduce((a, b) => (b.notAfterMs > a.notAfterMs ? b : a)));
  return { value, certificates };
}

/** At least one. OpenSSL would silently ignore the truncated end of a bundle. */
function validitiesIn({ setting, path }: CredentialFile, text: string): readonly CertificateValidity[] {
  const blocks = text.split(/(?=-----BEGIN )/).filter((block) => /^-----BEGIN [A-Z0-9 ]*CERTIFICATE-/.test(block));
  if (blocks.length === 0) throw new CredentialError(`${setting} (${path}) contains no PEM certificate`);
  try {
    return blocks.map((block) => {
      const { validFrom, validTo } = new X509Certificate(block);
      return { setting, path, notBeforeMs: Date.parse(validFrom), notAfterMs: Date.parse(validTo) };
    });
  } catch {
    throw new CredentialError(`${setting} (${path}) contains a truncated or damaged certificate`);
  }
}

function expectPair(cert: CredentialFile, key: CredentialFile, material: TlsMaterial): void {
  try {
    // createSecureContext alone accepts a key of another algorithm than the certificate's.
    const privateKey = createPrivateKey({ key: material.key ?? '', passphrase: material.passphrase ?? '' });
    if (!new X509Certificate(material.cert ?? '').checkPrivateKey(privateKey))
      throw new Error('the key belongs to another certificate');
    createSecureContext(material);
  } catch (error) {
    const pair = `${cert.setting} (${cert.path}) and ${key.setting} (${key.path})`;
    throw new CredentialError(`${pair} do not match, or the key cannot be decoded: ${describeError(error)}`);
  }
}

function isValidNow({ notBeforeMs, notAfterMs }: CertificateValidity): boolean {
  const nowMs = Date.now();
  return notBeforeMs <= nowMs && nowMs < notAfterMs;
}

function expectValidNow(leaf: CertificateValidity): void {
  if (isValidNow(leaf)) return;
  const period = [leaf.notBeforeMs, leaf.notAfterMs].map((ms) => new Date(ms).toISOString()).join(' to ');
  throw new CredentialError(`${leaf.setting} (${leaf.path}) is valid only from ${period}`);
}
