import { eventually } from '../eventually.ts';
import { withClient } from './sql.ts';
import type { Trial } from './trial.ts';

/** Start it with a switchover to `first`. Resolves to the seconds from the old primary's last write until it streams from there. */
export async function watchRejoin({ lab, leader, first }: Trial): Promise<number> {
  const streaming = "SELECT FROM pg_stat_replication WHERE application_name = $1 AND state = 'streaming'";
  await withClient({ host: lab.network.path(first) }, (client) =>
    eventually(async () => (await client.query(streaming, [leader])).rowCount !== 0, {
      what: `${leader} to stream from ${first}`,
      timeoutMs: 150_000,
      intervalMs: 50,
    }),
  );
  return (performance.now() - lab.writer.writes.findLast(({ server }) => server === leader)!.answeredAtMs) / 1_000;
}
