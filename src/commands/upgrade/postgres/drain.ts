import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { isTemplateName } from '../../../domain/template.ts';
import type { PrivateServer } from '../../../manage/postgres/server/private-server.ts';
import { closeForWrites } from '../../../manage/postgres/server/writers.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { unlessTooMuchOutput } from '../../../postgres/connection/expected-error.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { endOfWal } from '../../../postgres/sql/skip-segment.ts';
import { limitPeeks } from '../../../postgres/sql/temp-files.ts';
import { type ConsumerSlot, consumerSlots } from '../../../postgres/sql/upgrade-facts.ts';
import { dropSlot } from '../../../slots/postgres/sql/drop-slot.ts';
import { endClients, hasChangesWaiting, moveToEnd } from './drain-statements.ts';
import { inDatabase } from './in-database.ts';

/** The position of each consumer, by slot. */
export type Positions = ReadonlyMap<string, Lsn>;

/** Some consumers have not received everything, so the new cluster must not take over. */
export class NotDrained extends Error {
  override readonly name = 'NotDrained';

  constructor(slots: readonly ConsumerSlot[]) {
    const each = slots.map(({ name, isActive, confirmed }) => {
      const where = confirmed === null ? 'has no position' : `is at ${formatLsn(confirmed)}`;
      return `${name} ${where}, and its consumer is ${isActive ? 'connected' : 'not connected'}`;
    });
    super(`consumers have not received all changes: ${each.join('; ')}`);
  }
}

const pollMs = 200;
/** A consumer that connects only now and then does so within this time. */
const absentMs = 10_000;
/** A slot that is further behind counts as behind, without decoding its WAL. */
const farBytes = 256n * 2n ** 20n;

/**
 * Keeps writers out, ends the sessions of clients, and waits until every consumer has received what was written.
 * Streaming consumers stay connected. Resolves to their positions. Throws NotDrained when that takes too long.
 */
export async function drain(work: ManagedContext, timeoutMs: number, signal: AbortSignal): Promise<Positions> {
  await closeForWrites(work, signal);
  const { address } = work.settings;
  return inDatabase(
    work,
    address,
    address.database,
    (connection) => untilDrained(work, connection, timeoutMs, signal),
    signal,
  );
}

async function untilDrained(
  work: ManagedContext,
  connection: Connection,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Positions> {
  const waiting = { beganAtMs: work.settings.clock.monotonicMs(), timeoutMs, seen: new Set<string>() };
  // Debezium confirms its last change with the next heartbeat, and stops when it loses the session that writes
  // heartbeats. New connections may not get here, because the agent is stopped. So idle sessions are ended last.
  await connection.run(endClients('in_transaction'), signal);
  await untilAllHave(work, connection, waiting, signal);
  await connection.run(endClients('all'), signal);
  return untilAllHave(work, connection, waiting, signal);
}

/** `seen`: slots whose consumers have been connected. */
async function untilAllHave(
  work: ManagedContext,
  connection: Connection,
  {
    beganAtMs,
    timeoutMs,
    seen,
  }: { readonly beganAtMs: number; readonly timeoutMs: number; readonly seen: Set<string> },
  signal: AbortSignal,
): Promise<Positions> {
  const { clock } = work.settings;
  const end = await connection.run(endOfWal(), signal);
  for (;;) {
    const slots = (await connection.run(consumerSlots(), signal)).filter(isConsumers);
    const behind: ConsumerSlot[] = [];
    for (const slot of slots) if (await isBehind(work, slot, end, signal)) behind.push(slot);
    if (behind.length === 0) return new Map(slots.map(({ name, confirmed }) => [name, confirmed ?? 0n]));
    for (const { name, isActive } of slots) if (isActive) seen.add(name);
    const waitedMs = clock.monotonicMs() - beganAtMs;
    // Nobody can write meanwhile, so a consumer that has not connected gets less time.
    const isAway = waitedMs >= absentMs && behind.some(({ name }) => !seen.has(name));
    if (isAway || waitedMs >= timeoutMs) throw new NotDrained(behind);
    await pause(clock, pollMs, signal);
    signal.throwIfAborted();
  }
}

/** Templates do not count, because agents make them again. */
function isConsumers({ name }: ConsumerSlot): boolean {
  return !isTemplateName(name);
}

async function isBehind(work: ManagedContext, slot: ConsumerSlot, end: Lsn, signal: AbortSignal): Promise<boolean> {
  const { name, confirmed, database } = slot;
  if (confirmed === null) return true;
  if (confirmed >= end) return false;
  if (end - confirmed > farBytes) return true;
  // A consumer that receives nothing may not confirm its position.
  const isWaiting = hasChangesWaiting(name, confirmed);
  return inDatabase(work, work.settings.address, database, (connection) => connection.run(isWaiting, signal), signal);
}

/** From this version on pg_upgrade migrates the slots itself, and refuses those with anything left to decode. */
const broughtOverSince = 17;

/**
 * Checks again, when nobody can write any more, that no change waits for a consumer: clients can override read-only
 * transactions. `confirmed`: the consumers' positions, which PostgreSQL up to 16 may have lost when it stopped.
 * Resolves to the slots.
 */
export async function expectDrained(
  work: ManagedContext,
  { address }: PrivateServer,
  confirmed: Positions,
  major: number,
  signal: AbortSignal,
): Promise<readonly ConsumerSlot[]> {
  const all = await inDatabase(
    work,
    address,
    address.database,
    async (connection) => {
      const found = await connection.run(consumerSlots(), signal);
      for (const { name } of found.filter((slot) => !isConsumers(slot)))
        await connection.run(dropSlot({ name, type: 'logical' }), signal);
      return found;
    },
    signal,
  );
  const slots = all.filter(isConsumers);
  const behind: ConsumerSlot[] = [];
  for (const slot of slots) {
    const look = async (connection: Connection): Promise<void> => {
      // Of a slot that was not drained, every change counts as waiting.
      const from = confirmed.get(slot.name) ?? 0n;
      await connection.run(limitPeeks(), signal);
      const isBehind = await connection
        .run(hasChangesWaiting(slot.name, from), signal)
        // Only changes make that much output.
        .catch(unlessTooMuchOutput(true));
      if (isBehind) behind.push(slot);
      else if (major >= broughtOverSince) await connection.run(moveToEnd(slot.name), signal);
    };
    await inDatabase(work, address, slot.database, look, signal);
  }
  if (behind.length > 0) throw new NotDrained(behind);
  return slots;
}
