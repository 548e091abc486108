import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';

/** Makes a WAL file that the standby's recovery no longer needs, but every slot with an idle consumer does. Returns its name. */
export async function replayedSegment(standby: PostgresServer, primary: PostgresServer): Promise<string> {
  const fill = async (): Promise<string> => {
    await primary.query(`select pg_logical_emit_message(true, 'test', 'filler')`);
    const [row] = await primary.query<{ file: string }>('select pg_walfile_name(pg_switch_wal() - 1) as file');
    return row!.file;
  };
  await fill();
  const file = await fill();
  await fill();
  await primary.query('checkpoint');
  await standby.untilReplayed(primary);
  await standby.query('checkpoint');
  return file;
}

/** Overwrites such a file on the standby with zeros. No slot starts in it, so the agent does not notice. Returns its name. */
export async function damageSegment(standby: PostgresServer, primary: PostgresServer): Promise<string> {
  const file = await replayedSegment(standby, primary);
  const path = join(standby.dataDir, 'pg_wal', file);
  await writeFile(path, Buffer.alloc((await stat(path)).size));
  return file;
}
