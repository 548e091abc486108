import pg from 'pg';

export async function withClient<T>(config: pg.ClientConfig, work: (client: pg.Client) => Promise<T>): Promise<T> {
  const client = new pg.Client({
    user: 'postgres',
    database: 'postgres',
    port: 5432,
    connectionTimeoutMillis: 10_000,
    query_timeout: 60_000,
    ...config,
  });
  // A broken connection also fails the next query.
  client.on('error', () => undefined);
  try {
    await client.connect();
    return await work(client);
  } finally {
    // end() waits for the peer, which may be silent.
    void client.end().catch(() => undefined);
    client.connection.stream.destroy();
  }
}
