import type { Lsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { unless } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { LocalServer } from '../../../postgres/port.ts';
import { copiesOf, copyNewSlots } from '../sql/copy-new-slots.ts';
import { createLogicalSlot, endWithClient } from '../sql/create-logical-slot.ts';
import { type Ask, requireMajor } from './required-version.ts';

interface Request {
  readonly name: string;
  readonly database: string;
  readonly plugin: string;
  readonly failover: boolean;
  readonly signal: AbortSignal;
  readonly resolve: (position: Lsn | null) => void;
  readonly reject: (error: unknown) => void;
}

/** Fewer requests than this are served one by one. */
const leastToCopy = 8;

/**
 * Creates logical slots. Of many that are requested together, one per database and plugin is created and the others are copied from it.
 * Each real creation logs the running transactions, and every older slot rewrites its state file when it passes such a record.
 * For 1,000 slots that would be half a million writes on each server.
 */
export function slotCreator(
  connect: (database: string, signal: AbortSignal) => Promise<Connection>,
): LocalServer['createLogicalSlot'] {
  let queued: Request[] = [];

  const serve = async (requests: readonly Request[]): Promise<void> => {
    const [first, ...others] = requests;
    if (first === undefined) return;
    const created = new Map<Request, Lsn | null>();
    try {
      const connection = await connect(first.database, first.signal);
      try {
        const position = await create(connection, first);
        created.set(first, position);
        const copies =
          position === null || others.length === 0 ? null : await copy(connection, first, position, others);
        for (const other of others) {
          const copied = copies?.get(other.name);
          if (copied !== undefined) created.set(other, copied);
        }
      } finally {
        await connection.close();
      }
    } catch (error) {
      first.reject(error);
    }
    // No earlier: the standbys' templates stay behind the source only until its action ends (`templateLsn`).
    for (const [{ resolve }, position] of created) resolve(position);
    // A slot that was not copied is created, which also reports its own error.
    for (const other of others) if (!created.has(other)) void serve([other]);
  };

  const serveQueued = (): void => {
    const all = queued;
    queued = [];
    // A copy would lack the `failover` mark.
    const groupOf = (request: Request): Request | string =>
      request.failover || all.length < leastToCopy ? request : JSON.stringify([request.database, request.plugin]);
    for (const requests of Map.groupBy(all, ({ signal }) => signal).values())
      for (const group of Map.groupBy(requests, groupOf).values()) void serve(group);
  };

  return ({ name, database, plugin, failover = false }, signal) =>
    new Promise((resolve, reject) => {
      if (queued.push({ name, database, plugin, failover, signal, resolve, reject }) === 1) setImmediate(serveQueued);
    });
}

function copy(
  connection: Connection,
  { name, signal }: Request,
  position: Lsn,
  others: readonly Request[],
): Promise<ReadonlyMap<string, Lsn> | null> {
  const names = others.map((other) => other.name);
  return connection
    .run(copyNewSlots(name, position, names), signal)
    .catch(() => connection.run(copiesOf(name), signal))
    .catch(() => null);
}

async function create(connection: Connection, { name, plugin, failover, signal }: Request): Promise<Lsn | null> {
  const ask: Ask = (statement, until) => connection.run(statement, until);
  if (failover) await requireMajor(ask, 17, `create failover slot ${name}`, signal);
  // Servers below 14, and some systems, cannot detect a lost client. There the slot is created although nobody waits for it.
  await ask(endWithClient(), signal).catch(() => null);
  return ask(createLogicalSlot({ name, plugin, failover }), signal).catch(unless(sqlstate.duplicateObject, null));
}
