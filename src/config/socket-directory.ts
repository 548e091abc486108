import type { Address } from '../postgres/settings.ts';
import { isAbsent, valueAt } from './field.ts';
import { localHost, type PostgresConfig } from './sections/postgresql.ts';

const setting = ['postgresql', 'parameters', 'unix_socket_directories'];

/** If the file sets the socket directory only for the whole cluster, the agent looks for the socket there. */
export function withBootstrapSocket(postgresql: PostgresConfig, file: unknown): PostgresConfig {
  const { address, replicationAddress, listen } = postgresql;
  if (!isAbsent(valueAt(file, setting))) return postgresql;
  const host = localHost(valueAt(file, ['bootstrap', 'dcs', 'postgresql']), { use_unix_socket: true, listen });
  const moved = (at: Address): Address => (at.host.startsWith('/') ? { ...at, host } : at);
  return {
    ...postgresql,
    address: moved(address),
    ...(replicationAddress === undefined ? {} : { replicationAddress: moved(replicationAddress) }),
  };
}
