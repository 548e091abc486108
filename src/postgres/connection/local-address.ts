import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { keepAddress } from '../../names/lookup.ts';
import type { Address } from '../settings.ts';
import { listeningIn } from './local-sockets.ts';

/** By data directory, where its server's socket was last found. */
const lastFound = new Map<string, string>();

/**
 * The address of the server that runs on `dataDir`. The cluster configuration can move its Unix socket, so if there is none in
 * the expected directory, `host` is the directory that the server has written to `postmaster.pid`.
 */
export function localAddress({ address, dataDir }: { readonly address: Address; readonly dataDir: string }): Address {
  if (!address.host.startsWith('/')) {
    keepAddress(address.host, 'removal');
    return address;
  }
  const hasSocket = (directory: string): boolean => existsSync(join(directory, `.s.PGSQL.${address.port}`));
  return {
    ...address,
    get host(): string {
      const known = lastFound.get(dataDir) ?? address.host;
      const directory =
        [address.host, known].find(hasSocket) ??
        (mayListenOn(address.port) ? socketDirectories(dataDir).find(hasSocket) : undefined) ??
        known;
      lastFound.set(dataDir, directory);
      return directory;
    },
  };
}

/** Asks the kernel first, because the agent's loop would hang on the data directory of a server that was stopped for its disk. */
function mayListenOn(port: number): boolean {
  try {
    return listeningIn(readFileSync('/proc/net/unix', 'utf8')).some((socket) => socket.port === port);
  } catch {
    return true;
  }
}

function socketDirectories(dataDir: string): readonly string[] {
  try {
    const [directory = '', listen = ''] = readFileSync(join(dataDir, 'postmaster.pid'), 'utf8').split('\n').slice(4);
    // The private servers of a bootstrap or an upgrade listen on no address, and must not be taken for the real one.
    return directory.startsWith('/') && listen !== '' ? [directory] : [];
  } catch {
    // The connection attempt reports that no server answers.
    return [];
  }
}
