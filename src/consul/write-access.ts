import type { ConsulPort } from './port.ts';

/**
 * Throws ConsulError unless the token may read and write `key`. A recursive read does not tell: without rights it just finds no keys.
 * So this tries a write that Consul refuses in any case, because no key has that index. If rights are missing, Consul gives that as the reason.
 */
export async function expectWriteAccess(
  consul: Pick<ConsulPort, 'transact'>,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  const index = Number.MAX_SAFE_INTEGER;
  await consul.transact(
    [
      { verb: 'check-index', key, index },
      { verb: 'cas', key, value: '', index },
    ],
    signal,
  );
}
