/** How the primary last admitted the consumer of a slot. A standby must admit the same login after its promotion. */
export interface ConsumerLogin {
  readonly slot: string;
  readonly role: string;
  readonly database: string;
  /** Null = a Unix socket. */
  readonly address: string | null;
  readonly isTls: boolean;
  /** Encrypted by GSSAPI. */
  readonly isGss?: true;
  /** The authentication method in the primary's `pg_hba.conf`; null = unknown. */
  readonly method: string | null;
}

/** What a standby judges. The optional settings replace its present ones at a promotion. */
export interface LoginsToCheck {
  readonly published: readonly ConsumerLogin[];
  readonly hbaAsPrimary?: readonly string[];
  readonly hasTlsAsPrimary?: boolean;
}

/** Identifies the rules of `pg_hba.conf` that a server has had in effect since it read its configuration at that time. */
export interface LoadedHba {
  readonly hash: string;
  readonly readAtWallMs: number;
}

/** Equal for the consumers that a server treats alike. */
export function loginKey({ role, database, address, isTls, isGss }: ConsumerLogin): string {
  return JSON.stringify([role, database, address, isTls, isGss]);
}

/** Each login with the first `count` slots that use it. Every login's first comes before any second. */
export function distinctLogins(logins: readonly ConsumerLogin[], count = 1): readonly ConsumerLogin[] {
  const groups = [...Map.groupBy(logins, loginKey).values()];
  return Array.from({ length: count }, (_, at) => groups.flatMap((group) => group[at] ?? [])).flat();
}

/** Why a standby would refuse a login. `method`: its `pg_hba.conf` asks for other credentials than the primary's. */
export type LoginRefusal = { readonly login: ConsumerLogin } & (
  | {
      readonly by:
        | 'role'
        | 'password'
        | 'listen_addresses'
        | 'ssl'
        | 'pg_hba'
        | 'pg_hba_errors'
        | 'pg_hba_changed'
        | 'pg_hba_primary'
        | 'md5'
        | 'wal_sender_timeout';
    }
  | { readonly by: 'method'; readonly method: string }
);
