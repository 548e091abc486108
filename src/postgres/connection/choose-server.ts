import type { UrlAddress } from '../../domain/url.ts';
import { isReadOnly } from './read-only.ts';
import type { Connection } from './client.ts';

/**
 * The first of the servers that accepts writes, otherwise the first that answers. If none answers it is the first, so that the
 * caller's own connection reports why. A single server is not asked.
 */
export async function chooseServer(
  servers: readonly [UrlAddress, ...UrlAddress[]],
  open: (server: UrlAddress) => Promise<Connection>,
  signal: AbortSignal,
): Promise<UrlAddress> {
  if (servers.length === 1) return servers[0];
  const acceptsWrites = async (server: UrlAddress): Promise<boolean> => {
    const connection = await open(server);
    try {
      return !(await connection.run(isReadOnly(), signal));
    } finally {
      void connection.close();
    }
  };
  // All at once, so that the timeouts of dead hosts do not add up.
  const asked = servers.map((server) => ({ server, answer: acceptsWrites(server).catch(() => null) }));
  let answering: UrlAddress | null = null;
  for (const { server, answer } of asked) {
    const isPrimary = await answer;
    if (isPrimary === true) return server;
    if (isPrimary === false) answering ??= server;
  }
  return answering ?? servers[0];
}
