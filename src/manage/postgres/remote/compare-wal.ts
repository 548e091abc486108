import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { CheckpointFound, Upstream } from '../../../domain/lead.ts';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { parseUrl } from '../../../domain/url.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { historyFileName, walFileName } from '../../../postgres/files/data-directory.ts';
import { ServerError } from '../../../postgres/port.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import { readWal, walEnd } from '../../../postgres/sql/read-wal.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';
import { timelineOfFile } from '../../../postgres/wal/copy-wal.ts';
import { checkpointIn, type WalPage } from '../../../postgres/wal/wal-record.ts';

/** Offsets in `pg_control` of the latest checkpoint's position and of its contents (`ControlFileData`, since 11). */
const lsnAt = 32;
const checkpointAt = 40;
/**
 * These bytes of the checkpoint are not compared: they hold `nextXid`. It changes with every replayed checkpoint, the
 * other fields only with one that recovery can start from. It begins at byte 24, in 19 at byte 32; the range covers
 * both.
 */
const nextXidBytes = [16, 40] as const;

/**
 * Whether the WAL of the primary `source` has the latest checkpoint of the data here, at the same position. Timelines
 * do not show this: a server that wrote without a promotion wrote on the leader's timeline. The checkpoint comes from
 * the control file, because a streaming standby overwrites its own WAL.
 */
export async function compareWal(
  work: ManagedContext,
  source: Upstream,
  url: string,
  signal: AbortSignal,
): Promise<CheckpointFound> {
  const { settings, place } = work;
  const control = await readFile(join(place.directory.root, 'global', 'pg_control'));
  const lsn = control.readBigUInt64LE(lsnAt);
  const options = { connectTimeoutMs: settings.timeouts.connectMs, statementTimeoutMs: settings.timeouts.lookMs };
  const database = parseUrl(url)?.database ?? settings.address.database;
  const at = { host: source.host, port: source.port, database };
  const connection = await connect(at, settings.rewind ?? settings.credentials, options, signal);
  try {
    const theirs = await checkpointOf(connection, lsn, signal);
    if (typeof theirs === 'string') return theirs;
    const [from, to] = nextXidBytes;
    const ours = control.subarray(checkpointAt, checkpointAt + theirs.length);
    const isSame =
      ours.subarray(0, from).equals(theirs.subarray(0, from)) && ours.subarray(to).equals(theirs.subarray(to));
    return isSame ? 'held' : 'missing';
  } finally {
    await connection.close();
  }
}

/** The contents of the primary's checkpoint record at that position. */
async function checkpointOf(
  connection: Connection,
  lsn: Lsn,
  signal: AbortSignal,
): Promise<Buffer | Exclude<CheckpointFound, 'held'>> {
  const end = await connection.run(walEnd(), signal);
  if (end.lsn === null || end.timeline === null)
    throw new ServerError(`compare the WAL at ${formatLsn(lsn)}: the other server is not a primary`, 'refused', null);
  if (lsn >= end.lsn) return 'missing';
  const history = `pg_wal/${historyFileName(end.timeline)}`;
  const text = end.timeline === 1 ? '' : (await connection.run(readBinaryFile(history), signal)).toString();
  const line = { timeline: end.timeline, switches: switchesIn(text) };
  const pageAt = async (start: Lsn): Promise<WalPage> => {
    const segmentStart = start - (start % BigInt(end.segmentBytes));
    const name = walFileName(timelineOfFile(segmentStart, end.segmentBytes, line), start, end.segmentBytes);
    const bytes = await connection.run(readWal(name, Number(start - segmentStart), end.pageBytes), signal);
    return { start, bytes };
  };
  try {
    const start = lsn - (lsn % BigInt(end.pageBytes));
    const page = await pageAt(start);
    const next = start + BigInt(end.pageBytes);
    return checkpointIn(lsn, page, next < end.lsn ? await pageAt(next) : null, end.major);
  } catch (error) {
    // The server has removed that WAL, because it no longer needs it.
    if (error instanceof ServerError && error.sqlstate === sqlstate.undefinedFile) return 'gone';
    throw error;
  }
}
