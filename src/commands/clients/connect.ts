import { lastValueFrom, merge, Observable, takeUntil, tap } from 'rxjs';
import { systemClock } from '../../agent/ports.ts';
import { formatAddress, parseAddress } from '../../config/address.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { createConsulClient } from '../../consul/client.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { combined } from '../../credentials/credential.ts';
import { rotating } from '../../credentials/rotating.ts';
import { watchCredentials } from '../../credentials/watch.ts';
import { peerTls } from '../../peer/tls.ts';
import { createLogger, logSettings } from '../../report/log/log.ts';
import { accessFor } from '../cluster.ts';
import { type ListenPort, openConnect } from '../connect/connect.ts';
import type { TargetRole } from '../connect/direction.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface ConnectCommand extends AccessOptions {
  /** `host:port` each, for the primary. */
  readonly listen: readonly string[];
  /** `host:port` each, for a standby. */
  readonly replica: readonly string[];
  readonly waitSeconds: number;
}

const requestTimeoutMs = 10_000;

/** `slotkeeper connect`: forwards connections to the present primary, until it is told to stop. */
export async function connect(options: ConnectCommand, terminal: Terminal): Promise<ExitCode> {
  const given = [...listenPorts(options.listen, 'primary'), ...listenPorts(options.replica, 'replica')];
  if (given.length === 0) throw new UsageError('specify an address with --listen or --replica, e.g. 127.0.0.1:6432');
  if (!(options.waitSeconds >= 0 && options.waitSeconds <= 3_600))
    throw new UsageError('--wait takes seconds, from 0 to 3600');

  const access = await accessFor(options, terminal);
  const { settings } = logSettings({ level: 'info', format: 'plain' }, terminal.env);
  const logger = createLogger(settings);
  const { consistency } = access.consul;
  const consul = createConsulClient({
    ...access.consul,
    // With `stale`, a Consul server that is cut off from the others would name the former primary for ever.
    consistency: consistency === 'stale' ? 'default' : consistency,
    requestTimeoutMs,
  });
  const tls = rotating(() => peerTls(access.rest));
  const problems$ = watchCredentials(combined([consul.credential, tls]), systemClock).pipe(
    tap(({ problem: { code, what }, present }) => {
      if (present) logger.warn({ code }, what);
      else logger.info({ code }, `Resolved: ${what}`);
    }),
  );
  const { run$, close } = await openConnect({
    ports: given,
    consul,
    keys: scopeKeys(access.namespace, access.scope),
    rest: { ...access.rest, tls },
    waitMs: options.waitSeconds * 1_000,
    clock: systemClock,
    random: Math.random,
    say: (level, text, fields = {}) => logger[level](fields, text),
  });
  try {
    const listens = given.map(({ listen }) => formatAddress(listen)).join(', ');
    logger.info(`listening on ${listens} for the cluster ${access.scope}`);
    await lastValueFrom(merge(run$, problems$).pipe(takeUntil(aborted(terminal.stop))), { defaultValue: null });
  } finally {
    await close();
    consul.close();
  }
  return exitCodes.ok;
}

function listenPorts(addresses: readonly string[], purpose: TargetRole): readonly ListenPort[] {
  return addresses.map((text) => {
    // A port is part of the address here: there is none that everybody expects.
    const listen = parseAddress(text, 0);
    if (listen === undefined)
      throw new UsageError(`invalid listen address ${JSON.stringify(text)}; use host:port or [IPv6]:port`);
    return { listen, purpose };
  });
}

function aborted(signal: AbortSignal): Observable<null> {
  return new Observable((subscriber) => {
    const tell = (): void => subscriber.next(null);
    if (signal.aborted) tell();
    signal.addEventListener('abort', tell, { once: true });
    return () => signal.removeEventListener('abort', tell);
  });
}
