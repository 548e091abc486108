import type pg from 'pg';
import { parseLsn, type Lsn } from '../../src/domain/lsn.ts';

/** A row that was inserted, but perhaps not committed. Times are monotonic milliseconds. */
export interface InsertedRow {
  readonly id: number;
  readonly sentAtMs: number;
  /** The server's own port, which identifies it behind a proxy too. */
  readonly port: number;
  readonly database: string;
  /** Bounds of the commit record. The next insert on the same connection supplies `to`. */
  readonly commit: { readonly from: Lsn; to: Lsn | null };
}

export interface LoggedRow extends InsertedRow {
  readonly acknowledgedAtMs: number;
}

/** Inserts numbered rows, and records where and when each was acknowledged. */
export class WriteLog {
  readonly table: string;
  /** In the order of acknowledgement. */
  readonly rows: LoggedRow[] = [];
  stoppedAtMs: number | null = null;
  readonly #lastCommitted = new WeakMap<pg.Client, readonly InsertedRow[]>();

  constructor(table: string) {
    this.table = table;
  }

  async insert(client: pg.Client, id: number): Promise<InsertedRow> {
    const sentAtMs = performance.now();
    const { rows } = await client.query<{ lsn: string; port: number; database: string }>(
      `insert into ${this.table} (id) values ($1)
       returning pg_current_wal_insert_lsn() as lsn, current_setting('port')::int as port, current_database() as database`,
      [id],
    );
    const [row] = rows;
    const from = parseLsn(row?.lsn ?? '');
    if (row === undefined || from == null) throw new Error(`the insert into ${this.table} returned no position`);
    for (const { commit } of this.#lastCommitted.get(client) ?? []) commit.to ??= from;
    return { id, sentAtMs, port: row.port, database: row.database, commit: { from, to: null } };
  }

  acknowledge(client: pg.Client, rows: readonly InsertedRow[]): void {
    this.#lastCommitted.set(client, rows);
    this.rows.push(...rows.map((row) => ({ ...row, acknowledgedAtMs: performance.now() })));
  }
}
