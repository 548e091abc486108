import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { createSecureContext } from 'node:tls';

export const tlsFiles = ['ssl_cert_file', 'ssl_key_file', 'ssl_ca_file', 'ssl_crl_file', 'ssl_dh_params_file'] as const;

/** The settings that `tlsObstacle` checks. */
export const tlsSettings: readonly string[] = ['ssl', 'ssl_passphrase_command', 'ssl_ciphers', ...tlsFiles];

export function isTlsOn(values: ReadonlyMap<string, string>): boolean {
  return /^(on|t|y|1)/i.test(values.get('ssl') ?? '');
}

/**
 * Why a server would not start with these TLS settings; null = no obstacle was found. A running server keeps its former
 * certificate when a reload fails, and reports that only in its log.
 */
export async function tlsObstacle(root: string, values: ReadonlyMap<string, string>): Promise<string | null> {
  if (!isTlsOn(values)) return null;
  const pathOf = (name: string): string => resolve(root, values.get(name) ?? '');
  const read = (name: string): Promise<Buffer> => readFile(pathOf(name));
  const certificate = async (name: string): Promise<X509Certificate> => new X509Certificate(await read(name));
  const isCertificate = (name: string): Promise<boolean> => certificate(name).then(() => true);
  const isFile = async (name: string): Promise<boolean> => (await stat(pathOf(name))).isFile();
  const contains =
    (label: string) =>
    async (name: string): Promise<boolean> =>
      (await read(name)).includes(label);
  const isPrivate = async (name: string): Promise<boolean> => {
    const { uid, mode } = await stat(pathOf(name));
    return uid === 0 ? (mode & 0o037) === 0 : (mode & 0o077) === 0 && uid === (await stat(root)).uid;
  };
  const isKey = async (name: string): Promise<boolean> => {
    const key = await read(name);
    if (key.includes('ENCRYPTED')) return values.get('ssl_passphrase_command') !== '';
    return (await certificate('ssl_cert_file')).checkPrivateKey(createPrivateKey(key));
  };
  const checks: readonly (readonly [string, (name: string) => Promise<boolean>, string])[] = [
    ...tlsFiles.map((name) => [name, isFile, 'is not a file'] as const),
    ['ssl_cert_file', isCertificate, 'contains no certificate'],
    ['ssl_ca_file', isCertificate, 'contains no certificate'],
    ['ssl_crl_file', contains('-----END '), 'is not in PEM format'],
    ['ssl_dh_params_file', contains('DH PARAMETERS'), 'contains no DH parameters'],
    ['ssl_key_file', isPrivate, "must belong to the server's user with mode 0600, or to root with mode 0640"],
    ['ssl_key_file', isKey, 'is not the key of ssl_cert_file'],
  ];
  for (const [name, passes, fault] of checks) {
    if ((values.get(name) ?? '') === '') continue;
    if (!(await passes(name).catch(() => false))) return `${name} is ${pathOf(name)}, which ${fault}`;
  }
  return selectsCipher(values.get('ssl_ciphers') ?? '') ? null : 'ssl_ciphers selects no cipher';
}

function selectsCipher(ciphers: string): boolean {
  // Only Red Hat's OpenSSL knows the system profile.
  if (ciphers.includes('PROFILE=')) return true;
  try {
    createSecureContext({ ciphers });
    return true;
  } catch {
    return false;
  }
}
