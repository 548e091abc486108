import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../settings.ts';

/**
 * The address of the server that runs on `dataDir`. The cluster configuration can move its Unix socket, so if there is none in
 * the expected directory, `host` is the directory that the server has written to `postmaster.pid`.
 */
export function localAddress({ address, dataDir }: { readonly address: Address; readonly dataDir: string }): Address {
  if (!address.host.startsWith('/')) return address;
  const hasSocket = (directory: string): boolean => existsSync(join(directory, `.s.PGSQL.${address.port}`));
  let directory = address.host;
  return {
    ...address,
    get host(): string {
      if (!hasSocket(directory)) directory = [address.host, ...socketDirectories(dataDir)].find(hasSocket) ?? directory;
      return directory;
    },
  };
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
