// A login costs PostgreSQL fifty times as much as a small query, and tests poll a lot. So a SELECT that is repeated shares a session.

import pg from 'pg';

/** A statement counts as repeated within this time, and a session is shared for this long. */
const shortlyMs = 1_500;
/** So long a session stays after the last poll, where a test that counts sessions could see it. */
const idleMs = 400;
/** A frozen server is then left to the timeout of a new connection. */
const answerMs = 5_000;

interface Session {
  readonly database: string;
  readonly client: pg.Client;
  readonly openedAtMs: number;
}

export class Polling {
  readonly #connect: (database: string) => Promise<pg.Client>;
  readonly #askedAtMs = new Map<string, number>();
  #idle: (Session & { readonly expiry: NodeJS.Timeout }) | null = null;

  constructor(connect: (database: string) => Promise<pg.Client>) {
    this.#connect = connect;
  }

  /** Notes the statement, and tells whether it is a poll. */
  isRepeated(sql: string, params: readonly unknown[], database: string): boolean {
    if (!/^\s*select\b[^;]*$/i.test(sql)) return false;
    const [key, nowMs] = [[database, sql, ...params].map(String).join('\n'), performance.now()];
    for (const [other, atMs] of this.#askedAtMs) if (nowMs - atMs > shortlyMs) this.#askedAtMs.delete(other);
    const isKnown = this.#askedAtMs.has(key);
    this.#askedAtMs.set(key, nowMs);
    return isKnown;
  }

  /** Fails only as a new connection would: a shared session that has ended or hangs is replaced. */
  async poll(sql: string, params: readonly unknown[], database: string): Promise<pg.QueryResult> {
    const kept = this.#take();
    const query = { text: sql, values: [...params] };
    if (kept?.database === database && performance.now() - kept.openedAtMs < shortlyMs) {
      try {
        return await this.#ask(kept, { ...query, query_timeout: answerMs } as pg.QueryConfig);
      } catch (error) {
        if (error instanceof pg.DatabaseError && error.severity === 'ERROR') throw error;
      }
    } else hangUp(kept);
    return this.#ask({ database, client: await this.#connect(database), openedAtMs: performance.now() }, query);
  }

  /** For a change that only new sessions may see. */
  end(): void {
    hangUp(this.#take());
  }

  async #ask(session: Session, query: pg.QueryConfig): Promise<pg.QueryResult> {
    try {
      const answer = await session.client.query(query);
      this.end();
      this.#idle = { ...session, expiry: setTimeout(() => this.end(), idleMs).unref() };
      return answer;
    } catch (error) {
      hangUp(session);
      throw error;
    }
  }

  #take(): Session | null {
    const idle = this.#idle;
    clearTimeout(idle?.expiry);
    this.#idle = null;
    return idle;
  }
}

function hangUp(session: Session | null): void {
  session?.client.end().catch(() => undefined);
}
