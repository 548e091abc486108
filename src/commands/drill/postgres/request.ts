import type { Clock } from '../../../base/clock.ts';
import { connect, type Connection, type ConnectOptions } from '../../../postgres/connection/client.ts';
import type { Address, Credentials } from '../../../postgres/settings.ts';
import type { DrilledSlot } from './drill-facts.ts';

/** A server, and how to log in. The drill also connects to the databases of the slots. */
export interface Endpoint {
  readonly address: Address;
  readonly credentials: Credentials;
}

export interface DrillRequest {
  /** The standby's. This process runs as its owner, or as root. */
  readonly dataDir: string;
  readonly standby: Endpoint;
  readonly primary: Endpoint;
  /** The slots to drill, or a choice among those of the primary. */
  readonly slots: readonly string[] | ((slot: DrilledSlot) => boolean);
  /** The standby's slots that are certainly copies. Any other may be a consumer's own. */
  readonly knownCopies: ReadonlySet<string>;
  /** The declared publications, by slot. */
  readonly publications: ReadonlyMap<string, readonly string[]>;
  /** An existing folder, in which the drill makes and removes its own. */
  readonly workDir: string;
  /** How much WAL is decoded after a slot's confirmed position. */
  readonly maxWalBytes: number;
  /** How long to wait for WAL when there is little to compare. */
  readonly waitMs: number;
  readonly timeoutMs: number;
  readonly clock: Clock;
  /** Receives each step as it begins, and how far it is where that is known. */
  readonly onProgress: (step: string, amount?: { readonly doneBytes: number; readonly totalBytes: number }) => void;
}

export function connectTo(
  { address, credentials }: Endpoint,
  database: string,
  signal: AbortSignal,
  more: Partial<ConnectOptions> = {},
): Promise<Connection> {
  const options = { connectTimeoutMs: 10_000, statementTimeoutMs: 30_000, applicationName: 'slotkeeper drill' };
  return connect({ ...address, database }, credentials, { ...options, ...more }, signal);
}

/** Runs `use` on a connection, and closes it. */
export async function using<T>(opening: Promise<Connection>, use: (connection: Connection) => Promise<T>): Promise<T> {
  const connection = await opening;
  try {
    return await use(connection);
  } finally {
    await connection.close();
  }
}
