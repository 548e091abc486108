import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { PeerCertificate } from 'node:tls';

/**
 * libpq's check for `verify-full`; undefined = the certificate is for `host`. Unlike Node.js, it also finds an IP address in a DNS
 * name or in the common name. The common name is used unless there is an alternative name of the host's own type.
 */
export function nameMismatch(host: string, { raw }: Pick<PeerCertificate, 'raw'>): Error | undefined {
  const certificate = new X509Certificate(raw);
  // Node.js escapes commas within a name.
  const alternatives = certificate.subjectAltName?.split(', ') ?? [];
  const ofType = (type: string): readonly string[] =>
    alternatives.filter((name) => name.startsWith(type)).map((name) => name.slice(type.length));
  const [dns, addresses] = [ofType('DNS:'), ofType('IP Address:')];
  const isAddress = isIP(host) !== 0 && !host.includes('%');
  if (isAddress && certificate.checkIP(host) !== undefined) return undefined;
  const common = /(?:^|\n)CN=([^\n]*)/.exec(certificate.subject)?.[1];
  const names = common === undefined || (isAddress ? addresses : dns).length > 0 ? dns : [...dns, common];
  if (names.some((name) => matches(name.toLowerCase(), host.toLowerCase()))) return undefined;
  return new Error(`the server's certificate is for ${JSON.stringify([...names, ...addresses])}, not for ${host}`);
}

/** A wildcard stands for the whole first label. */
function matches(name: string, host: string): boolean {
  return name === host || name === host.replace(/^[^.]+(?=\..)/, '*');
}
