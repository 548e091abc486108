import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { ConnectionOptions, PeerCertificate } from 'node:tls';
import { ServerError } from '../port.ts';
import type { LoginSecrets, RoleTls, SslSettings } from '../settings.ts';
import { requireChannelBinding, type Stage, watchStages, type Wire } from './handshake.ts';
import { sqlstate } from './sqlstate.ts';
import { serverError } from './trouble.ts';

/** The options of `pg` for one attempt. All are given, because `pg` would take the others from the environment. */
export interface TransportOptions {
  readonly ssl: false | ConnectionOptions;
  readonly sslnegotiation: 'postgres' | 'direct';
  readonly enableChannelBinding: boolean;
}

export interface Negotiation {
  readonly verb: string;
  /** The name that `verify-full` expects. */
  readonly host: string;
  readonly ssl: SslSettings;
  readonly tls: LoginSecrets['tls'];
  readonly known: { declinedTlsAtMs?: number };
}

type Transport = 'tls' | 'plain';

interface Failure {
  readonly transport: Transport;
  readonly stage: Stage;
  readonly error: ServerError;
}

/** Covers one round of advances. */
const declinedTlsForMs = 1_000;
const plain: TransportOptions = { ssl: false, sslnegotiation: 'postgres', enableChannelBinding: false };

/** Tries TLS and plain connections in libpq's order. `open` calls `watch` before it connects. Throws ServerError. */
export async function negotiate<Opened>(
  negotiation: Negotiation,
  open: (options: TransportOptions, watch: (wire: Wire) => void) => Promise<Opened>,
): Promise<Opened> {
  const { verb, host, ssl, tls, known } = negotiation;
  if (tls === null) return open(plain, () => undefined);

  const attempt = async (transport: Transport): Promise<{ readonly opened: Opened } | Failure> => {
    const material = transport === 'tls' ? tls : null;
    if (material instanceof Error) return { transport, stage: 'tls_handshake', error: serverError(verb, material) };
    const progress: { stage: Stage } = { stage: 'socket' };
    const watch = (wire: Wire): void => {
      watchStages(wire, transport, (stage) => (progress.stage = stage));
      if (ssl.channelBinding === 'require') requireChannelBinding(wire);
    };
    try {
      return { opened: await open(material === null ? plain : encrypted(host, ssl, material), watch) };
    } catch (error) {
      return { transport, stage: progress.stage, error: serverError(verb, error) };
    }
  };

  const [preferred, fallback] = transportsOf(negotiation);
  const first = await attempt(preferred);
  if ('opened' in first) return first.opened;
  if (fallback === undefined || !permitsFallback(first)) throw first.error;
  const second = await attempt(fallback);
  if (!('opened' in second)) throw combinedError(verb, first, second);
  if (first.stage === 'tls_request') known.declinedTlsAtMs = performance.now();
  return second.opened;
}

function transportsOf({ ssl: { mode }, known }: Negotiation): readonly [Transport, Transport?] {
  if (mode === 'disable') return ['plain'];
  if (mode !== 'allow' && mode !== 'prefer') return ['tls'];
  const hasJustDeclined = performance.now() - (known.declinedTlsAtMs ?? -Infinity) < declinedTlsForMs;
  return mode === 'allow' || hasJustDeclined ? ['plain', 'tls'] : ['tls', 'plain'];
}

function encrypted(host: string, ssl: SslSettings, material: RoleTls): TransportOptions {
  return {
    ssl: {
      ...material,
      minVersion: ssl.minVersion,
      maxVersion: ssl.maxVersion,
      // A root certificate turns verification on in every mode.
      rejectUnauthorized: material.ca !== undefined || ssl.mode.startsWith('verify-'),
      checkServerIdentity: (_name, peer) => (ssl.mode === 'verify-full' ? nameMismatch(host, peer) : undefined),
    },
    sslnegotiation: ssl.negotiation ?? 'postgres',
    enableChannelBinding: ssl.channelBinding !== 'disable',
  };
}

/** TLS could not be set up, or the server rejected the login. */
function permitsFallback({ stage, error: { trouble } }: Failure): boolean {
  if (stage === 'authentication') return trouble === 'refused';
  return (stage === 'tls_request' || stage === 'tls_handshake') && trouble !== 'timeout';
}

/** Callers decide by the SQLSTATE, so the fallback's missing line in pg_hba.conf must not hide a wrong password. */
function combinedError(verb: string, first: Failure, second: Failure): ServerError {
  if (first.stage === 'tls_request' || second.stage === 'session') return second.error;
  if (second.stage === 'tls_request' || first.error.message === second.error.message) return first.error;
  const [{ error }, other] =
    second.error.sqlstate === sqlstate.invalidAuthorization ? [first, second] : [second, first];
  const also = `${other.transport === 'tls' ? 'with' : 'without'} SSL${other.error.message.replace(verb, '')}`;
  return new ServerError(`${error.message} (${also})`, error.trouble, error.sqlstate, { cause: error.cause });
}

/**
 * libpq's check for `verify-full`; undefined = the certificate is for `host`. Unlike Node.js, it also finds an IP address in a DNS
 * name or in the common name. The common name is used unless there is an alternative name of the host's own type.
 */
function nameMismatch(host: string, { raw }: Pick<PeerCertificate, 'raw'>): Error | undefined {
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
