import process from 'node:process';
import pg from 'pg';
import { type SandboxMember, slotkeeperScript } from '../sandbox/cluster.ts';
import { run } from '../sandbox/run.ts';
import { timeoutMs } from './cluster-state.ts';

export const waiting = { timeout: timeoutMs, interval: 500 };

interface Finding {
  readonly subject: string;
  readonly state: string;
  readonly found: string;
  readonly advice: string | null;
}

/** What `slotkeeper doctor` finds about one subject. Rejects if it finds any error. */
export async function doctorFindings(
  file: string,
  subject: string,
  ...words: readonly string[]
): Promise<readonly Finding[]> {
  const printed = await run(process.execPath, [slotkeeperScript(), 'doctor', '--json', file, ...words]);
  const { findings } = JSON.parse(printed) as { readonly findings: readonly Finding[] };
  return findings.filter((finding) => finding.subject === subject);
}

/** Streams through the physical slot `archiver` during `work`. One session creates and uses it, because Patroni drops an idle one. */
export async function whileArchiving({ server }: SandboxMember, work: () => Promise<unknown>): Promise<void> {
  const [row] = await server.query<{ lsn: string }>('select pg_current_wal_flush_lsn() as lsn');
  const options = { connectionString: server.connUrl(), password: server.password, replication: 'true' };
  const client = new pg.Client(options);
  client.on('error', () => undefined);
  await client.connect();
  try {
    await client.query('CREATE_REPLICATION_SLOT archiver PHYSICAL RESERVE_WAL');
    client.query(`START_REPLICATION SLOT archiver PHYSICAL ${row?.lsn ?? ''}`).catch(() => undefined);
    await work();
  } finally {
    await client.end();
  }
  await server.query(
    `select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = 'archiver' and not active`,
  );
}
