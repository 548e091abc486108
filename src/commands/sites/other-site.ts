import { accessFile, type AccessOptions } from '../../config/cluster-access.ts';
import { serversInLists, type UrlAddress } from '../../domain/url.ts';
import { chooseServer } from '../../postgres/connection/choose-server.ts';
import { connect, type Connection } from '../../postgres/connection/client.ts';
import type { Credentials } from '../../postgres/settings.ts';
import { agentConfig } from '../agent.ts';
import { defaultConfigFile } from '../arguments/default-file.ts';
import type { ClusterReading } from '../cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { type SourceState, sourceState } from './source-state.ts';

const timeouts = { connectTimeoutMs: 5_000, statementTimeoutMs: 10_000 };

/** The server that a cluster is to follow. */
export interface OtherServer {
  /** Several are separated by commas. */
  readonly host: string;
  readonly port: number;
  /** The physical slot there; null = none. */
  readonly slot: string | null;
}

/** Whether the other server is a standby, as before a planned promotion there, and which slot it uses. */
export type OtherState = Pick<SourceState, 'isStandby' | 'primarySlotName'>;

/** The role that will stream from the other server, and its database. */
export interface Asker {
  readonly database: string;
  readonly credentials: Credentials;
}

/**
 * Asks the other server with the credentials in the agent's file. Throws when this cluster could not follow it.
 */
export async function askOtherServer(
  other: OtherServer,
  { access, keys }: Pick<ClusterReading, 'access' | 'keys'>,
  options: AccessOptions,
  terminal: Terminal,
): Promise<OtherState> {
  const file = accessFile(options, terminal.env, defaultConfigFile);
  const config =
    file === null || access.agentUrl === null ? null : await agentConfig({ configFile: file, ha: null }, terminal);
  if (config?.scope !== access.scope)
    throw new Error(
      "that server can be checked only from a member's host; run the command there, with the agent's file (--config)",
    );
  const { address, credentials, replicationCredentials } = config.postgresql;
  const asker = { database: address.database, credentials: replicationCredentials ?? credentials };
  return stateToFollow(other, asker, keys.initialize?.value ?? null, terminal.stop);
}

/** `systemIdentifier`: null = not known. */
export async function stateToFollow(
  other: OtherServer,
  { database, credentials }: Asker,
  systemIdentifier: string | null,
  signal: AbortSignal,
): Promise<OtherState> {
  const { slot } = other;
  const open = (server: UrlAddress): Promise<Connection> =>
    connect({ ...server, database }, credentials, timeouts, signal);
  const { host, port } = await chooseServer(serversInLists(other.host, String(other.port)) ?? [other], open, signal);
  const connection = await open({ host, port });
  try {
    const state = await connection.run(sourceState(slot), signal);
    const place = `${host}:${port}`;
    if (systemIdentifier !== null && state.systemIdentifier !== systemIdentifier)
      throw new Error(`the system identifier of ${place} is ${state.systemIdentifier}, not ${systemIdentifier}`);
    if (slot !== null && state.slotType !== 'physical')
      throw new Error(
        `${place} has no physical slot ${slot}; run slotkeeper edit-config --set slots.${slot}.type=physical there`,
      );
    return state;
  } finally {
    await connection.close();
  }
}
