import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import { type Lsn, minLsn } from '../../../domain/lsn.ts';
import type { PrivateServer } from '../../../manage/postgres/server/private-server.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Credentials } from '../../../postgres/settings.ts';
import { copyToTry, loadPlugin, tryDecoding } from '../../../postgres/sql/try-decoding.ts';
import { dropSlot } from '../../../slots/postgres/sql/drop-slot.ts';
import { slotDatabase } from '../../../slots/postgres/sql/slot-database.ts';

export interface SlotOutcome {
  readonly slot: string;
  /** The position from which its consumer gets changes, or would have got them. */
  readonly position: Lsn;
  /** How many changes wait for its consumer; null = it is lost. */
  readonly waiting: number | null;
  /** Why the slot is lost; null = it is there. */
  readonly why: string | null;
}

export interface SlotsToTry {
  readonly server: PrivateServer;
  readonly credentials: Credentials;
  readonly clock: Clock;
  readonly slots: readonly { readonly name: string; readonly position: Lsn }[];
  /** The end of the restored data. */
  readonly end: Lsn;
  readonly measureBy?: ManagedContext['measureBy'];
}

/** How much WAL is decoded at once, because the result goes into a temporary file. */
const stepBytes = 256n * 1024n * 1024n;
/** How long a server may take to recover after a crash. */
const backWithinMs = 600_000;
/** Out of space, out of memory, cancelled: such errors say nothing about the slot. */
const troubleOfOthers = /^(53|57014|57P01|58030)/;

/**
 * Tests whether all waiting changes of each slot can be decoded. If not, the slot is dropped: its consumer would get
 * errors, and below 16 would crash the whole server at each connection. Throws when this cannot be determined.
 */
export async function trySlots(
  { server, credentials, clock, slots, end, measureBy }: SlotsToTry,
  signal: AbortSignal,
): Promise<readonly SlotOutcome[]> {
  const reached = new Map(slots.map(({ name, position }) => [name, position]));
  const bytesLeft = (): number => [...reached.values()].reduce((sum, at) => sum + Math.max(0, Number(end - at)), 0);
  const totalBytes = bytesLeft();
  if (totalBytes > 0)
    measureBy?.(() => Promise.resolve({ operation: 'decode', doneBytes: totalBytes - bytesLeft(), totalBytes }));
  const withDatabase = async <T>(database: string, use: (connection: Connection) => Promise<T>): Promise<T> => {
    const options = { connectTimeoutMs: 30_000, statementTimeoutMs: 0 };
    const connection = await connect({ ...server.address, database }, credentials, options, signal);
    try {
      return await use(connection);
    } finally {
      await connection.close();
    }
  };
  const ask = <T>(statement: Statement<T>): Promise<T> => {
    const run = (connection: Connection) => connection.run(statement, signal);
    return whenBack(() => withDatabase(server.address.database, run), isNoAnswer, clock, signal);
  };
  const tried = async (name: string, position: Lsn): Promise<SlotOutcome> => {
    const lost = (why: string): SlotOutcome => ({ slot: name, position, waiting: null, why });
    const place = await ask(slotDatabase(name));
    if (place?.database == null) return lost('its database is not in the restored data');
    try {
      const { database } = place;
      const onStep = (upTo: Lsn): void => void reached.set(name, upTo);
      const count = (connection: Connection) => countChanges(connection, name, position, end, onStep, signal);
      const waiting = await whenBack(() => withDatabase(database, count), isOfOthers, clock, signal);
      return { slot: name, position, waiting, why: null };
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof ServerError) || troubleOfOthers.test(error.sqlstate ?? '')) throw error;
      return lost(`decoding from it failed: ${describeError(error)}`);
    }
  };
  const outcomes: SlotOutcome[] = [];
  if (slots.length > 0) await ask(loadPlugin());
  for (const { name, position } of slots) {
    const outcome = await tried(name, position);
    if (outcome.why !== null) await ask(dropSlot({ name, type: 'logical' }));
    outcomes.push(outcome);
    reached.set(name, end);
  }
  return outcomes;
}

async function countChanges(
  connection: Connection,
  slot: string,
  from: Lsn,
  end: Lsn,
  onStep: (upTo: Lsn) => void,
  signal: AbortSignal,
): Promise<number> {
  await connection.run(copyToTry(slot), signal);
  let changes = 0;
  let upTo = from;
  do {
    upTo = minLsn(upTo + stepBytes, end);
    changes += await connection.run(tryDecoding(slot, upTo), signal);
    onStep(upTo);
  } while (upTo < end);
  return changes;
}

const isNoAnswer = ({ trouble }: ServerError): boolean => trouble !== 'refused' && trouble !== 'not_running';
/** The server starts or stops, for example after a crash that the previous slot caused. */
const isOfOthers = ({ trouble }: ServerError): boolean => trouble === 'starting' || trouble === 'stopping';

/** Repeats `ask` until the server is back. A crash also ends connections that were made a moment later. */
async function whenBack<T>(
  ask: () => Promise<T>,
  isPassing: (error: ServerError) => boolean,
  clock: Clock,
  signal: AbortSignal,
): Promise<T> {
  const sinceMs = clock.monotonicMs();
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      signal.throwIfAborted();
      const mayPass = error instanceof ServerError && isPassing(error);
      if (!mayPass || clock.monotonicMs() - sinceMs > backWithinMs) throw error;
      await pause(clock, 100, signal);
    }
  }
}
