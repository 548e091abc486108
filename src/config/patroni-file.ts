import { resolve } from 'node:path';
import type { Ha } from '../domain/config.ts';
import { isAbsent, valueAt } from './field.ts';
import { apiUrlOf, defaultPort, type RestConfig } from './sections/restapi.ts';

/** What the agent's file says about a Patroni on this host, which may read the same file. */
export interface PatroniHints {
  /** `ha` as it was given; null = not given. */
  readonly ha: Ha | null;
  /** The file has a replication role or a `bootstrap` section. Patroni runs with no other file. */
  readonly isUsable: boolean;
  readonly hasBootstrap: boolean;
  /** `postgresql.config_dir`; null = not given. */
  readonly configDir: string | null;
  /** The ports of `restapi` as they were given. */
  readonly listenPort: number;
  readonly connectPort: number;
}

export const bootstrapNote =
  'ha is empty (with ha: manage, slotkeeper would use the bootstrap section and promote servers); used instead: observe';

export function patroniHints(file: unknown, ha: Ha | null, restapi: RestConfig): PatroniHints {
  const has = (...path: readonly string[]): boolean => !isAbsent(valueAt(file, path));
  const configDir = valueAt(file, ['postgresql', 'config_dir']);
  return {
    ha,
    isUsable: has('bootstrap') || has('postgresql', 'authentication', 'replication'),
    hasBootstrap: has('bootstrap'),
    configDir: typeof configDir === 'string' && configDir !== '' ? resolve(configDir) : null,
    listenPort: restapi.listen.port,
    connectPort: restapi.connectAddress.port,
  };
}

/** The configuration with `ha: beside`. `announced`: see `restBesidePatroni`. */
export function besidePatroni<T extends FileConfig>(config: T, announced: number | null = null): T {
  return { ...config, ha: 'beside', restapi: restBesidePatroni(config.restapi, config.patroni, announced) };
}

interface FileConfig {
  readonly ha: Ha;
  readonly restapi: RestConfig;
  readonly patroni: PatroniHints;
}

/**
 * The REST interface beside Patroni: on the next port wherever the file's port is Patroni's. `announced`: the port in the member key
 * of this host's Patroni; null = there is no such key, so a file that Patroni can use is assumed to be Patroni's.
 */
function restBesidePatroni(restapi: RestConfig, hints: PatroniHints, announced: number | null): RestConfig {
  // Patroni announces only its connect_address, which can have another port than the one that it listens on.
  const isShared = announced === null ? hints.isUsable : announced === hints.connectPort;
  const free = (given: number): number => {
    const port = isShared || (hints.ha === 'beside' && given === defaultPort) ? given + 1 : given;
    return port === (announced ?? defaultPort) ? port + 1 : port;
  };
  const connectAddress = { ...restapi.connectAddress, port: free(hints.connectPort) };
  return {
    ...restapi,
    listen: { ...restapi.listen, port: free(hints.listenPort) },
    connectAddress,
    isInherited: isShared && hints.isUsable,
    apiUrl: apiUrlOf(connectAddress, restapi.tls !== null),
  };
}
