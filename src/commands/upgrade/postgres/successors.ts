import type { Lsn } from '../../../domain/lsn.ts';
import { withPrivateServer } from '../../../manage/postgres/server/private-server.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { type ConsumerSlot, consumerSlots } from '../../../postgres/sql/upgrade-facts.ts';
import { passPositions } from '../../../postgres/wal/pass-positions.ts';
import { createSuccessor } from './drain-statements.ts';
import { inDatabase } from './in-database.ts';
import { quietAndNew } from './new-cluster.ts';

/**
 * Gives the new cluster every slot of the old one, before anybody can write there. First its WAL is moved past
 * `beyond`: a consumer that comes with a position of the old cluster would skip everything written below that. For 17
 * and later, pg_upgrade itself has migrated the slots. Throws unless all are there and can be used.
 */
export async function makeSuccessors(
  target: ManagedContext,
  slots: readonly ConsumerSlot[],
  beyond: Lsn,
  signal: AbortSignal,
): Promise<void> {
  const use = async ({ address }: { readonly address: ManagedContext['settings']['address'] }): Promise<void> => {
    const look = async (): Promise<readonly ConsumerSlot[]> =>
      inDatabase(target, address, address.database, (connection) => connection.run(consumerSlots(), signal), signal);
    await inDatabase(
      target,
      address,
      address.database,
      (connection) => passPositions(connection, beyond, signal),
      signal,
    );
    const there = new Set((await look()).map(({ name }) => name));
    for (const slot of slots.filter(({ name }) => !there.has(name)))
      await inDatabase(target, address, slot.database, (one) => one.run(createSuccessor(slot), signal), signal);
    const made = await look();
    const missing = slots.filter((slot) => !made.some((one) => isSuccessor(one, slot, beyond)));
    if (missing.length > 0)
      throw new Error(`the new cluster lacks the slots ${missing.map(({ name }) => name).join(', ')}`);
  };
  await withPrivateServer(target, use, signal, quietAndNew);
}

function isSuccessor(one: ConsumerSlot, { name, plugin, database }: ConsumerSlot, beyond: Lsn): boolean {
  const isSame = one.name === name && one.plugin === plugin && one.database === database;
  return isSame && !one.isLost && one.confirmed !== null && one.confirmed >= beyond;
}
