import type { SecureVersion } from 'node:tls';
import type { Clock } from '../base/clock.ts';
import type { CommandLine } from '../domain/server-commands.ts';
import type { TlsMaterial } from '../credentials/tls.ts';

/** libpq's `sslmode`. */
export type SslMode = 'disable' | 'allow' | 'prefer' | 'require' | 'verify-ca' | 'verify-full';

/** libpq's options, as `connection/ssl-options.ts` reads them. What is not set has libpq's default. */
export interface SslSettings {
  readonly mode: SslMode;
  /** Paths of PEM files. */
  readonly rootCert: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  readonly keyPassword?: string | undefined;
  readonly crl?: string | undefined;
  readonly crlDir?: string | undefined;
  readonly channelBinding?: 'disable' | 'require' | undefined;
  readonly negotiation?: 'direct' | undefined;
  /** Only for PostgreSQL's own programs. */
  readonly gssMode?: 'disable' | undefined;
  readonly minVersion?: SecureVersion | undefined;
  readonly maxVersion?: SecureVersion | undefined;
}

/** The contents of a role's TLS files. */
export interface RoleTls extends TlsMaterial {
  readonly crl?: string[];
  /** A message for each configured file that does not exist. */
  readonly missing: readonly string[];
  /** Set if the server is verified with the CAs of Node.js, for lack of a root certificate. */
  readonly warning?: string;
}

/** The role that the agent connects as, and how it authenticates. */
export interface Credentials {
  readonly user: string;
  /** Null = from `passfile`, or none is needed. */
  readonly password: string | null;
  /** A file in the format of `.pgpass`. */
  readonly passfile: string | null;
  readonly ssl: SslSettings;
  /** The role's secrets as the running agent keeps them; absent = the files are read for each connection. */
  readonly login?: Login;
}

/** What one connection attempt authenticates with: contents, not paths. */
export interface LoginSecrets {
  readonly user: string;
  readonly password: string | null;
  /** The text of the password file, or why it is unusable. */
  readonly passfile: string | Error;
  /** An Error if the files are unusable; null on a Unix socket. */
  readonly tls: RoleTls | Error | null;
}

export interface Login {
  /** Calls `open` with the secrets to try, and resolves to the first connection that succeeds. */
  attempt<Opened extends { close(): Promise<void> }>(
    address: Address,
    open: (secrets: LoginSecrets, signal: AbortSignal) => Promise<Opened>,
    signal: AbortSignal,
  ): Promise<Opened>;
}

/** The address of a server. `host` with a leading `/` is the folder of a Unix socket. */
export interface Address {
  readonly host: string;
  readonly port: number;
  readonly database: string;
  /** The name in the server's certificate, if it is not `host`. */
  readonly certifiedName?: string | undefined;
}

/** How the server is started and stopped: by the agent itself, as `pg_ctl restart` would, or by commands of the operator (a systemd unit). */
export type ControlSettings =
  | {
      readonly kind: 'pg_ctl';
      /** Null = the folder of the `pg_ctl` on the server's PATH. */
      readonly binDir: string | null;
      /** The file for the started server's standard output; null = one in the data directory. */
      readonly logFile: string | null;
    }
  | { readonly kind: 'commands'; readonly start: CommandLine; readonly stop: CommandLine };

export type { CommandLine };

/** All times in milliseconds. */
export interface ServerTimeouts {
  readonly connectMs: number;
  /** A look, and every other statement that only reads. */
  readonly lookMs: number;
  /** An advance of one slot: it decodes all WAL from the slot's restart_lsn (FACTS 2). */
  readonly advanceMs: number;
  /** Looking for changes that wait in an idle slot decodes all WAL from there. */
  readonly decodeMs: number;
  readonly stopMs: number;
  readonly startMs: number;
}

export const defaultTimeouts: ServerTimeouts = {
  connectMs: 3_000,
  lookMs: 5_000,
  advanceMs: 10_000,
  decodeMs: 60_000,
  stopMs: 60_000,
  startMs: 60_000,
};

export const defaultConnectionLimit = 10;
/** With fewer, one slot that waits for a transaction would stop all others. */
export const leastConnectionLimit = 6;

export interface LocalServerSettings {
  readonly member: string;
  readonly address: Address;
  /** For replication connections; absent = `address`. */
  readonly replicationAddress?: Address;
  /**
   * For all connections, here and on the primary. Read at each use, like `replicationCredentials`, because they may
   * change while the agent runs.
   */
  readonly credentials: Credentials;
  /** For `IDENTIFY_SYSTEM` and `TIMELINE_HISTORY`; null = `credentials`. */
  readonly replicationCredentials: Credentials | null;
  /** Null = the agent cannot reach it: no file copy, no knowledge of files, and the ledger is lost when the agent ends. */
  readonly dataDir: string | null;
  /** Null = the agent never stops or starts the server: no file copy. */
  readonly control: ControlSettings | null;
  /** The agent writes the server's `primary_conninfo` (`ha: manage`); absent = it does not. */
  readonly isManaged?: boolean;
  /** Patroni writes the server's configuration (`ha: beside`); absent = it does not. */
  readonly isBesidePatroni?: boolean;
  readonly timeouts: ServerTimeouts;
  /** For all connections to this server together; absent or null = `defaultConnectionLimit`, or a standby's share. */
  readonly connectionLimit?: number | null;
  readonly clock: Clock;
  /**
   * Receives the reason when the slots' positions could not be recorded for restores. Null = they are not recorded by
   * this process: only the running agent may write to the server.
   */
  readonly slotNotes: ((trouble: string) => void) | null;
}
