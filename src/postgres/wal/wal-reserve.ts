import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { type Lsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { reserveWithSkip, type SkipWarning, type WalReserve } from '../../domain/wal-skip.ts';
import type { Connection } from '../connection/client.ts';
import { alterSystem, reloadConfiguration } from '../sql/alter-system.ts';
import { endOfWal } from '../sql/skip-segment.ts';
import {
  declareReserveSetting,
  formatReserve,
  keepSettings,
  parseReserve,
  type ReserveRecord,
  reserveSetting,
  slotLimitBytes,
  slotLostBySkip,
} from '../sql/wal-reserve.ts';
import { passPositions } from './pass-positions.ts';

// A checkpoint invalidates a slot only if its WAL is beyond both max_slot_wal_keep_size and wal_keep_size (`KeepLogSeg`).
// Raising the second leaves the first, the operator's limit, visible and adjustable.

const mebibyte = 2n ** 20n;
const mostMebibytes = 2n ** 31n - 1n;

interface Skip {
  readonly end: Lsn;
  readonly beyond: Lsn;
  readonly clock: Clock;
  readonly warn: SkipWarning | undefined;
}

/** Makes room for a skip. Resolves to why it must be omitted, if that fails and the skip would cost a slot (S9.12); otherwise to null. */
export async function prepareSkip(
  connection: Connection,
  { end, beyond, clock, warn }: Skip,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    await reserveForSkip(connection, end, beyond, clock, signal);
    return null;
  } catch (error) {
    signal.throwIfAborted();
    warn?.(`could not raise wal_keep_size: ${describeError(error)}`);
    const slot = await connection.run(slotLostBySkip(beyond), signal);
    const why: Reason | null = slot === null ? null : { code: 'skip_exceeds_limit', slot };
    return why === null ? null : sentenceOf(why);
  }
}

/** Does nothing if slots may retain any amount of WAL. */
async function reserveForSkip(
  connection: Connection,
  end: Lsn,
  beyond: Lsn,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  if (beyond <= end || (await connection.run(slotLimitBytes(), signal)) < 0n) return;
  const { record, segmentBytes } = await connection.run(keepSettings(), signal);
  await setReserve(connection, reserveWithSkip(parseReserve(record), end, beyond, segmentBytes), clock, signal);
}

/** `passPositions` for a primary that is in use. */
export async function passWithReserve(
  connection: Connection,
  beyond: Lsn | null,
  clock: Clock,
  signal: AbortSignal,
  warn?: SkipWarning,
): Promise<Lsn> {
  if (beyond !== null) {
    const end = await connection.run(endOfWal(), signal);
    const obstacle = await prepareSkip(connection, { end, beyond, clock, warn }, signal);
    if (obstacle !== null) throw new Error(obstacle);
  }
  return passPositions(connection, beyond, signal);
}

/**
 * Puts a reserve into effect, or ends it (null). The record is written first and removed last, so an interrupted call can be
 * repeated. The session no longer shows the record afterwards.
 */
export async function setReserve(
  connection: Connection,
  wanted: WalReserve | null,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const alter = (name: 'wal_keep_size' | typeof reserveSetting, value: string | null): Promise<null> =>
    connection.run(alterSystem({ name, value }), signal);
  const limitBytes = await connection.run(slotLimitBytes(), signal);
  const { keepBytes, altered, record } = await connection.run(keepSettings(), signal);
  const held = parseReserve(record);
  if (held === undefined && record !== '') throw new Error(`${reserveSetting} has an unknown format: ${record}`);
  // A value that the operator has set in the meantime is the one to keep.
  const ours = held !== undefined && altered === keepSizeOf(held) ? held : null;
  await connection.run(declareReserveSetting(), signal);
  if (wanted === null || limitBytes < 0n) {
    if (ours !== null) await alter('wal_keep_size', ours.wasAltered ? sizeSetting(ours.formerBytes) : null);
    await alter(reserveSetting, null);
  } else {
    const former = ours ?? { formerBytes: keepBytes, wasAltered: altered !== '' };
    const next = { ...former, ...wanted, limitBytes, sinceWallMs: Math.floor(clock.wallMs()) };
    await alter(reserveSetting, formatReserve(next));
    await alter('wal_keep_size', keepSizeOf(next));
  }
  await connection.run(reloadConfiguration(), signal);
}

function keepSizeOf({ limitBytes, formerBytes, bytes }: ReserveRecord): string {
  return sizeSetting(maxLsn(limitBytes, formerBytes) + bytes);
}

function sizeSetting(bytes: bigint): string {
  return `${minLsn((bytes + mebibyte - 1n) / mebibyte, mostMebibytes)}MB`;
}
